"use strict";
// Every result comes from #data, which the Go model has computed. A run is known by its
// number: the sum of the values of the chosen radio buttons. Nothing is stored or sent.
const $ = (selector, from = document) => from.querySelector(selector);
const $$ = (selector, from = document) => [...from.querySelectorAll(selector)];
const {Words, Answers, Rows, Parts, Runs} = JSON.parse($("#data").textContent);
const panels = $(".panels"), main = $(".panel"), player = $(".player"), slider = $("input", player);
const sets = Object.fromEntries($$("fieldset").map(set => [set.className, set]));
let chosen = 0, pinned = null; // runs
let at = null, timer = 0; // the last step that is shown; null: all are
let followedY = null; // scrollY after the page last scrolled to a step; null once the reader has scrolled

const answer = run => Answers[Runs[run][4]];
const picked = set => $("input:checked", set);
const label = option => option.nextSibling.textContent;

// optionsOf returns the radio buttons that make a run. Selectors with large values take their
// part of the number first.
function optionsOf(run) {
  const unit = set => Math.min(...$$("input", set).map(option => +option.value).filter(value => value));
  return Object.values(sets).sort((a, b) => unit(b) - unit(a)).map(set => {
    const option = $$("input", set).filter(option => option.value <= run).reduce((a, b) => +b.value > +a.value ? b : a);
    run -= option.value;
    return option;
  });
}

// choicesOf returns a run's choices by name. What does not apply is left out.
function choicesOf(run) {
  const choices = Object.fromEntries(optionsOf(run).map(option => [option.name, label(option)]));
  if (choices.effect === label($("input", sets.effect))) delete choices.provider;
  if (!Runs[run][0]) delete choices.consumer_crash, delete choices.extra;
  return choices;
}

function fill(panel, run) {
  const [, , , , , why, design, badge, ...parts] = Runs[run], {Class, Word, Headline} = answer(run);
  panel.className = "panel " + Class;
  $(".word", panel).textContent = Word;
  $(".headline", panel).textContent = Headline;
  $(".why", panel).textContent = Words[why];
  $(".design-note", panel).textContent = Words[design];
  $(".badge", panel).textContent = Words[badge];
  $(".badge", panel).classList.toggle("proved", Words[badge].startsWith("Proved"));
  $$(".figures b", panel).forEach((figure, i) => figure.textContent = Runs[run][i]);
  $(".trace", panel).classList.toggle("external", "provider" in choicesOf(run));
  $("tbody", panel).replaceChildren(...parts.flatMap(part => Parts[part]).map(number => {
    const row = $("#row").content.firstElementChild.cloneNode(true), words = Rows[number].map(word => Words[word]);
    row.className = words[0];
    row.cells[0].textContent = words[1];
    row.cells[1].textContent = words[2];
    $$(".lane", row).forEach((lane, i) => {
      lane.className = "lane " + words[3 + 2 * i];
      lane.firstChild.textContent = words[4 + 2 * i];
    });
    return row;
  }));
}

// update shows what the radio buttons say.
function update() {
  const options = Object.fromEntries(Object.entries(sets).map(([name, set]) => [name, picked(set)]));
  const inDatabase = options.effect.value === "0";
  const sum = of => of.reduce((total, name) => total + (name === "provider" && inDatabase ? 0 : +options[name].value), 0);
  chosen = sum(Object.keys(sets));
  fill(main, chosen);

  const off = {provider: inDatabase, consumer_crash: !Runs[chosen][0], extra: !Runs[chosen][0]};
  for (const [name, set] of Object.entries(sets)) {
    const note = $("p", set);
    set.disabled = off[name] ?? false;
    note.textContent = off[name] ? note.dataset.off : options[name].dataset.note;
  }
  const crashes = Parts[Runs[chosen].at(-1)].some(row => Words[Rows[row][0]] === "dies");
  if (!crashes && !off.consumer_crash && label(options.consumer_crash) !== label($("input", sets.consumer_crash))) {
    $("p", sets.consumer_crash).textContent = "Changes nothing here: the broker has its acknowledgement already.";
  }

  // The map shows all designs with as many extra deliveries, the lens the chosen design.
  const producer = $$("input", sets.producer_crash), consumer = $$("input", sets.consumer_crash);
  const paint = (place, i) => {
    const run = +place.dataset.place + +options.extra.value, here = run === chosen, {Class, Word} = answer(run);
    place.className = Class;
    place.textContent = Runs[run][2];
    place.ariaPressed = here;
    place.tabIndex = here ? 0 : -1;
    place.ariaLabel = `Producer dies: ${label(producer[i >> 2 & 3])}. Consumer dies: ${label(consumer[i & 3])}. ${Word}`;
  };
  $$(".lens button").forEach((place, i) => {
    place.dataset.place = sum(["producer", "consumer", "effect", "provider"]) + +producer[i >> 2].value + +consumer[i & 3].value;
    paint(place, i);
  });
  $$(".designs button").forEach(paint);
  $(".copies").textContent = label(options.extra);
  $(".lens caption").textContent = $(".designs [aria-pressed=true]").parentElement.ariaLabel;
  for (const element of [$(".outcome b"), $("strong", player)]) {
    element.textContent = answer(chosen).Word;
    element.className = answer(chosen).Class;
  }
  $$(".examples button").forEach(example => example.ariaPressed = +example.dataset.run === chosen);

  compare();
  pause();
  reveal(null);
}

function choose(run) {
  for (const option of optionsOf(run)) option.checked = true;
  update();
}

// differences lists the entries of choices that other does not have. That includes a choice
// that does not apply to other, such as the provider if other has its effect in the database.
function differences(choices, other) {
  const names = Object.keys(choices).filter(name => choices[name] !== other[name]);
  return names.map(name => `${$("legend", sets[name]).textContent}: ${choices[name]}`).join(", ");
}

// compare names what is different between the chosen and the pinned run.
function compare() {
  const button = $(".compare"), titles = $$(".title");
  button.ariaPressed = pinned !== null;
  button.textContent = pinned === null ? "Pin and compare" : "Unpin";
  for (const title of titles) title.hidden = pinned === null;
  if (pinned === null) return;
  const now = choicesOf(chosen), then = choicesOf(pinned);
  titles[0].textContent = "Now. " + (differences(now, then) || "Change a choice, and this side follows.");
  titles[1].textContent = "Pinned. " + differences(then, now);
}

// reveal shows the steps up to one of them, or all. It returns whether that step is the last.
function reveal(step) {
  at = step;
  const traces = $$("tbody", panels).map(body => [...body.rows]), last = Math.max(...traces.map(rows => rows.length)) - 1;
  for (const rows of traces) {
    rows.forEach((row, i) => {
      row.classList.toggle("ahead", at !== null && i > at);
      row.classList.toggle("at", at !== null && i === Math.min(at, rows.length - 1));
    });
  }
  slider.max = last + 1;
  slider.value = at === null ? last + 1 : at + 1;
  const says = rows => {
    const row = rows[Math.min(at, rows.length - 1)];
    return `${row.sectionRowIndex + 1}. ${row.cells[0].textContent}: ${row.cells[1].textContent}`;
  };
  let text = `All ${last + 1} steps are shown.`, alike = 0;
  while (traces[1]?.[alike]?.cells[1].textContent === (traces[0][alike]?.cells[1].textContent ?? "")) alike++;
  if (at !== null) text = traces.map(says).join("\n");
  else if (traces[1] && chosen !== pinned) text += `\nBoth sides are alike up to step ${alike}.`;
  else if (!traces[1]) text += " Choose one to read it.";
  $("output", player).ariaLive = timer ? "off" : "polite";
  $("output", player).textContent = slider.ariaValueText = text;
  return at === last;
}

// goTo reveals a step and scrolls to it. It returns whether that step is the last.
function goTo(step) {
  const isLastStep = reveal(step);
  $("tr.at", main).scrollIntoView({block: "nearest"});
  followedY = scrollY;
  return isLastStep;
}

function stopFollowing() {
  followedY = null;
}

// advance plays the next step. The page follows the steps unless the reader has scrolled since Play.
function advance() {
  const isLastStep = scrollY === followedY ? goTo(at + 1) : reveal(at + 1);
  if (isLastStep) pause();
}

function pause() {
  clearInterval(timer);
  timer = 0;
  $(".play").textContent = "Play";
}

function step(by) {
  pause();
  const last = slider.max - 1;
  goTo(Math.max(0, Math.min(last, at === null ? (by < 0 ? last - 1 : 0) : at + by)));
}

function play() {
  if (timer) return pause();
  const restart = at === null || at === slider.max - 1;
  const isLastStep = goTo(restart ? 0 : at + 1);
  if (isLastStep) return;
  $(".play").textContent = "Pause";
  timer = setInterval(advance, 900);
}

// sheet returns what a panel shows.
function sheet(panel, run) {
  const text = selector => $(selector, panel).textContent, choices = choicesOf(run);
  return {
    choices: Object.fromEntries(Object.entries(sets).map(([name, set]) => [$("legend", set).textContent, choices[name] ?? "does not apply"])),
    answer: text(".word"), headline: text(".headline"), reason: text(".why"), design: text(".design-note"), proof: text(".badge"),
    figures: Object.fromEntries($$(".figures div", panel).map(figure => [$("dt", figure).textContent, +$("b", figure).textContent])),
    steps: $$("tbody tr", panel).map((row, i) => {
      const [actor, event, order, outbox, , inbox, effects] = [...row.cells].map(cell => cell.textContent);
      return {"Step": `${i + 1}. ${actor}`, "Event": event, "Order": order, "Outbox pending": outbox, "Inbox committed": inbox, "Effects": effects};
    }),
  };
}

// worksheet returns a sheet for each panel. Two compared runs are labelled as in their titles.
function worksheet() {
  const now = sheet(main, chosen);
  if (pinned === null) return [now];
  return [
    {run: "Now", ...now},
    {run: "Pinned", ...sheet(panels.lastElementChild, pinned)},
  ];
}

function markdown(sheets) {
  const line = cells => `| ${cells.join(" | ")} |`;
  return sheets.flatMap(s => [
    s.run ? `## ${s.run}: ${s.answer}` : `## ${s.answer}`,
    [s.headline, s.reason, s.design].join(" ").trim(),
    Object.entries(s.choices).map(([name, value]) => `- ${name}: ${value}`).join("\n"),
    Object.entries(s.figures).map(([name, value]) => `${name}: ${value}`).join(", ") + `. ${s.proof}.`,
    [Object.keys(s.steps[0]), Object.keys(s.steps[0]).map(() => "---"), ...s.steps.map(Object.values)].map(line).join("\n"),
  ]).reduce((text, part) => `${text}\n\n${part}`, `# ${$("h1").textContent}`) + "\n";
}

function save(kind) {
  const sheets = worksheet();
  const [type, text] = kind === "md" ? ["text/markdown", markdown(sheets)] : ["application/json", JSON.stringify(sheets, null, 2)];
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([text], {type}));
  link.download = "crash-lab." + kind;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 1000);
}

document.addEventListener("click", ({target}) => {
  const button = target.closest("button"), row = target.closest("tbody tr");
  if (button?.dataset.run) choose(+button.dataset.run);
  if (button?.dataset.place) choose(+button.dataset.place + +picked(sets.extra).value);
  if (button?.dataset.sheet) save(button.dataset.sheet);
  if (row && panels.contains(row)) {
    pause();
    goTo(row.sectionRowIndex);
  }
});
$(".choices").addEventListener("change", update);
$(".play").addEventListener("click", play);
$(".back").addEventListener("click", () => step(-1));
$(".step").addEventListener("click", () => step(1));
slider.addEventListener("input", () => { pause(); goTo(slider.value - 1); });
$(".words").addEventListener("click", ({target}) => target.ariaPressed = panels.classList.toggle("as-words"));
$(".compare").addEventListener("click", () => {
  pinned = pinned === null ? chosen : null;
  if (pinned === null) panels.lastElementChild.remove();
  else panels.append(main.cloneNode(true));
  update();
});

// The page stops following the steps when the reader scrolls. A scroll event shows that, by whatever means, unless the
// page is at its top already and cannot move. The other listeners are for that case.
const scrollKeys = ["ArrowUp", "ArrowDown", "PageUp", "PageDown", "Home", "End"];
addEventListener("scroll", () => {
  if (scrollY !== followedY) stopFollowing();
});
addEventListener("wheel", stopFollowing, {passive: true});
addEventListener("touchmove", stopFollowing, {passive: true});
addEventListener("keydown", ({key}) => {
  if (scrollKeys.includes(key)) stopFollowing();
});
addEventListener("pointerdown", ({clientX}) => {
  const isOnScrollBar = clientX >= document.documentElement.clientWidth;
  if (isOnScrollBar) stopFollowing();
});

// The arrow keys move between the places of the map, which are one stop for the tab key.
for (const map of [$(".lens"), $(".designs")]) {
  map.addEventListener("keydown", event => {
    const move = {ArrowLeft: [0, -1], ArrowRight: [0, 1], ArrowUp: [-1, 0], ArrowDown: [1, 0]}[event.key];
    const places = $$("button", map), i = places.indexOf(event.target), wide = places.length > 16 ? 6 : 1; // squares side by side
    if (!move || i < 0) return;
    const square = i >> 4, down = (square / wide | 0) * 4 + (i >> 2 & 3) + move[0], along = square % wide * 4 + (i & 3) + move[1];
    if (along < 0 || along >= 4 * wide) return;
    places[((down >> 2) * wide + (along >> 2)) * 16 + (down & 3) * 4 + (along & 3)]?.focus();
    event.preventDefault();
  });
}

for (const element of $$(".needs-script")) element.hidden = false;
for (const place of $$("[data-place]")) place.disabled = false;
update();
