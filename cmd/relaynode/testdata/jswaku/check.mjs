// Uses two service nodes as an application would, with the real js-waku. Alice sends through the
// first node and Bob receives from the second, so every message also crosses the relay.
//
//	node check.mjs OPTIONS SECOND
//
// OPTIONS is the argument of createLightNode that "relaynode dev" prints, SECOND the other node's
// WebSocket address. Each check writes a line of JSON: its name and, if it failed, an error.
import { deepStrictEqual, ok } from "node:assert";
import { randomBytes } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { createLightNode } from "@waku/sdk";

const patience = 60_000; // only a check that fails waits so long
const [printed, second] = process.argv.slice(2);

async function lightNode(overrides) {
  const options = { ...new Function(`return ${printed}`)(), ...overrides };
  ok(options.bootstrapPeers.every((a) => a.startsWith("/ip4/127.0.0.1/")), "only loopback is dialed");
  options.libp2p.hideWebSocketInfo = true;
  const node = await createLightNode(options);
  await node.waitForPeers(undefined, patience);
  return node;
}

let alice, bob;

// A Channel is one content topic, whose shard autosharding chooses.
class Channel {
  #received = [];
  #arrived = () => {};

  constructor(application) {
    const contentTopic = `/${application}/1/test/proto`;
    this.encoder = alice.createEncoder({ contentTopic });
    this.decoder = bob.createDecoder({ contentTopic });
  }

  async send(payload, timestamp) {
    const { successes, failures } = await alice.lightPush.send(this.encoder, { payload, timestamp }, { autoRetry: false });
    deepStrictEqual({ accepted: successes.length, errors: failures.map((f) => f.error) }, { accepted: 1, errors: [] });
  }

  async subscribe() {
    const subscribed = await bob.filter.subscribe(this.decoder, (message) => {
      this.#received.push(Buffer.from(message.payload));
      this.#arrived();
    });
    ok(subscribed, "the subscription was refused");
    return this;
  }

  async received(count) {
    while (this.#received.length < count) await new Promise((resolve) => (this.#arrived = resolve));
    return this.#received;
  }

  // stored returns the pages of payloads, once the archive has count messages. No event tells a client that.
  async stored(count, query) {
    for (; ; await delay(100)) {
      const pages = [];
      for await (const page of bob.store.queryGenerator([this.decoder], query)) {
        pages.push((await Promise.all(page)).map((message) => Buffer.from(message.payload)));
        ok(pages.length <= count, "more pages than messages");
      }
      if (pages.flat().length >= count) return pages;
    }
  }
}

const series = (length) => Array.from({ length }, (_, i) => Buffer.from([i]));

async function check(name, body) {
  const late = delay(patience).then(() => Promise.reject(new Error(`no result within ${patience} ms`)));
  const error = await Promise.race([body(), late]).then(() => undefined, (e) => String(e?.stack ?? e));
  console.log(JSON.stringify({ name, error }));
  if (error) process.exit(1);
}

await check("connections stay", async () => {
  [alice, bob] = await Promise.all([lightNode(), lightNode({ bootstrapPeers: [second] })]);
  const connections = () => [alice, bob].flatMap((node) => node.libp2p.getConnections().map((c) => `${c.id} ${c.status}`));
  const before = connections();
  deepStrictEqual(before.length, 2);
  // js-waku pings after 10 s, and the streams that it has opened in advance are silent meanwhile.
  await delay(11_500);
  deepStrictEqual(connections(), before);
});

await check("light push", () => new Channel("push").send(randomBytes(8)));

await check("filter", async () => {
  const channel = await new Channel("filter").subscribe();
  const payload = randomBytes(8);
  await channel.send(payload);
  deepStrictEqual(await channel.received(1), [payload]);
});

// js-waku takes 100 push streams on a connection, so a stream for each push would lose the rest.
await check("bursts", async () => {
  const channel = await new Channel("bursts").subscribe();
  const payloads = series(125);
  for (const waiting = [...payloads]; waiting.length > 0; ) {
    await Promise.all(waiting.splice(0, 25).map((payload) => channel.send(payload)));
  }
  deepStrictEqual([...(await channel.received(125))].sort(Buffer.compare), payloads);
});

await check("store", async () => {
  const channel = new Channel("store");
  const payload = randomBytes(8);
  await channel.send(payload);
  deepStrictEqual(await channel.stored(1), [[payload]]);
});

await check("paging", async () => {
  const channel = new Channel("paging");
  const payloads = series(25);
  let time = 0;
  for (const payload of payloads) {
    time = Math.max(time + 1, Date.now()); // the order is by timestamp
    await channel.send(payload, new Date(time));
  }
  await channel.stored(25);
  const pages = (paginationForward) => channel.stored(25, { paginationLimit: 10, paginationForward });
  deepStrictEqual(await pages(true), [payloads.slice(0, 10), payloads.slice(10, 20), payloads.slice(20)]);
  deepStrictEqual(await pages(false), [payloads.slice(15), payloads.slice(5, 15), payloads.slice(0, 5)]);
});

await check("149 KiB", async () => {
  const channel = await new Channel("large").subscribe();
  const payload = randomBytes(149 << 10);
  await channel.send(payload);
  for (const copies of [await channel.received(1), (await channel.stored(1)).flat()]) {
    ok(copies.length === 1 && copies[0].equals(payload), "the payload has changed");
  }
});

process.exit(0); // js-waku's timers would keep the process
