// The client on the WebSocket and WebTransport APIs of different runtimes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openWebTransport } from "../../client/transport.js";
import { GO_AWAY, decode } from "../../codec.js";
import { APP, join } from "../fake.js";

test("an error without a close event fails a connect at once", async (t) => {
  const { node, first, events } = join(t), a = await first, second = node.socket();
  a.onerror({ type: "error" });
  assert.equal((await second).url, "ws://two/connect/" + APP);
  assert.deepEqual(events, [["status", "connecting", { code: 1006, reason: "http://one cannot be reached", final: false }]]);
  assert.ok(a.closed);
});

test("an error without a close event ends an open connection", async (t) => {
  const { node, room, first } = join(t), a = await first;
  await a.join();
  const second = node.socket();
  a.onerror({ type: "error" });
  assert.equal(room.status, "reconnecting");
  await (await second).join();
  assert.equal(room.node, "http://two");
});

const never = () => new Promise(() => {});
const collect = (list) => new WritableStream({ write: (b) => void list.push(b) });

/** Installs a WebTransport whose sessions have the members that `shape` returns. Resolves with the first session. */
function installWebTransport(t, shape) {
  t.mock.method(globalThis, "fetch", async () => Response.json({}));
  t.after(() => delete globalThis.WebTransport);
  return new Promise((resolve) => globalThis.WebTransport = class {
    written = [];
    sent = [];
    ready = Promise.resolve();
    closed = new Promise((resolve) => this.close = () => resolve(this.isClosed = true));
    datagrams = { readable: new ReadableStream(), writable: collect(this.sent) };
    createBidirectionalStream = async () => ({ readable: new ReadableStream(), writable: collect(this.written) });

    constructor(url) {
      Object.assign(this, { url }, shape(this));
      resolve(this);
    }
  });
}

const open = () => openWebTransport("https://one/edge", APP, new AbortController().signal);
const turn = () => new Promise(setImmediate);

const shapes = {
  Chromium: () => ({}),
  Safari: ({ sent }) => ({ datagrams: { readable: new ReadableStream(), createWritable: () => collect(sent) } }),
};
const failures = {
  "datagrams are missing": () => ({ datagrams: {} }),
  "the stream is refused": () => ({ createBidirectionalStream: () => Promise.reject(new Error("refused")) }),
  "the stream never opens": () => ({ createBidirectionalStream: never }),
  "the session never opens": () => ({ ready: never() }),
};

for (const [name, shape] of Object.entries(shapes)) {
  test(`WebTransport works in the shape of ${name}`, async (t) => {
    const created = installWebTransport(t, shape), pipe = await open(), session = await created;
    pipe.datagram(Uint8Array.of(1));
    pipe.write(Uint8Array.of(2));
    pipe.close();
    await session.closed;
    assert.deepEqual([session.url, session.sent, session.written], ["https://one/edge/connect/" + APP, [Uint8Array.of(1)], [Uint8Array.of(2)]]);
  });
}

for (const [name, shape] of Object.entries(failures)) {
  test(`the session is closed if ${name}`, async (t) => {
    t.mock.timers.enable({ apis: ["setTimeout"] });
    const created = installWebTransport(t, shape), opening = open(), session = await created;
    await turn();
    t.mock.timers.tick(5000);
    assert.equal(await opening, undefined);
    assert.ok(session.isClosed);
    installWebTransport(t, shapes.Chromium);
    assert.ok(await open(), "one failure does not disable WebTransport");
  });
}

test("the session is closed if the node never confirms the end of the stream", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const stream = { readable: new ReadableStream(), writable: new WritableStream({ close: never }) };
  const created = installWebTransport(t, () => ({ createBidirectionalStream: async () => stream }));
  (await open()).close();
  t.mock.timers.tick(5000);
  assert.ok((await created).isClosed);
});

test("a page that is hidden announces its end, and can still write", async (t) => {
  const page = new EventTarget();
  globalThis.addEventListener = page.addEventListener.bind(page);
  t.after(() => delete globalThis.addEventListener);
  const created = installWebTransport(t, shapes.Chromium), pipe = await open(), { written } = await created;
  page.dispatchEvent(new Event("pagehide"));
  pipe.write(Uint8Array.of(7));
  await turn();
  const { type, code } = decode(written[0].subarray(4));
  assert.deepEqual([type, code, written[1]], [GO_AWAY, 1001, Uint8Array.of(7)]);
});
