// Opens all details of the page that is shown, and returns what is wrong with it, a
// sentence each. The window must be as high as the page: only visible text can be checked.
(() => {
  const faults = [], root = document.documentElement;
  for (const details of document.querySelectorAll("details")) {
    details.open = false;
    const closed = details.offsetHeight;
    details.querySelector("summary").click();
    if (details.offsetHeight <= closed) faults.push(`"${details.innerText}" does not open`);
  }
  if (root.scrollWidth > root.clientWidth) {
    faults.push(`the page is ${root.scrollWidth} wide, wider than the screen of ${root.clientWidth}`);
  }
  const order = ["h1", ".causes", ".charts", ".costs"].map(s => [s, document.querySelector(s)]).filter(([, e]) => e);
  for (let i = 1; i < order.length; i++) {
    const [[first, a], [second, b]] = [order[i - 1], order[i]];
    if (a.getBoundingClientRect().top > b.getBoundingClientRect().top) faults.push(`${second} is before ${first}`);
  }

  const rgb = s => s.match(/[\d.]+/g).map(Number);
  const luminance = c => {
    const [r, g, b] = c.map(v => v / 255).map(v => v <= 0.04045 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4);
    return 0.2126 * r + 0.7152 * g + 0.0722 * b;
  };
  const ground = e => { // the nearest color behind an HTML element
    for (; e; e = e.parentElement) {
      const c = rgb(getComputedStyle(e).backgroundColor);
      if (c.length === 3) return c;
    }
    return [255, 255, 255];
  };
  let texts = 0;
  const drawn = []; // texts in a picture
  const walker = document.createTreeWalker(document.body || root, NodeFilter.SHOW_TEXT);
  for (let node = walker.nextNode(); node; node = walker.nextNode()) {
    const e = node.parentElement, words = node.data.trim(), range = document.createRange();
    range.selectNodeContents(node);
    if (!words || !range.getClientRects().length || e.closest("style, script")) continue;
    texts++;
    const picture = e.closest("svg"), box = e.getBoundingClientRect();
    if (picture) {
      const frame = picture.getBoundingClientRect();
      if (box.left < frame.left - 1 || box.right > frame.right + 1 || box.top < frame.top - 1 || box.bottom > frame.bottom + 1) {
        faults.push(`"${words}" is outside its picture`);
      }
      for (const o of drawn) {
        const across = Math.min(box.right, o.box.right) - Math.max(box.left, o.box.left);
        const down = Math.min(box.bottom, o.box.bottom) - Math.max(box.top, o.box.top);
        if (across > 1 && down > 4) faults.push(`"${words}" is on top of "${o.words}"`);
      }
      drawn.push({words, box});
      continue;
    }
    const [light, dark] = [luminance(rgb(getComputedStyle(e).color)), luminance(ground(e))].sort((a, b) => b - a);
    const contrast = (light + 0.05) / (dark + 0.05);
    if (contrast < 4.5) faults.push(`"${words}" has a contrast of ${contrast.toFixed(2)}`);
    const cut = e.closest(".segment") || e;
    if (getComputedStyle(cut).overflowX === "hidden" && cut.scrollWidth > cut.clientWidth + 1) faults.push(`"${words}" is cut off`);
  }
  if (!texts) faults.push("there is no text");
  return faults;
})()
