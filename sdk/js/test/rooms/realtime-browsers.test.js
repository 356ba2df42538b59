// Which browsers switch a real-time room to WebTransport.

import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../clock.js";
import { connect } from "../../rooms/page/play.js";
import { APP, FakeNode, text } from "../fake.js";

const IPHONE = "Mozilla/5.0 (iPhone; CPU iPhone OS 18_6 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko)";
const SAFARI = "Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/26.5 Safari/605.1.15";
const BROWSERS = [
  ["Safari", SAFARI, {}, false],
  ["Safari with unreliable: true", SAFARI, { unreliable: true }, true],
  ["Chrome on iOS", `${IPHONE} CriOS/140.0.0.0 Mobile/15E148 Safari/604.1`, {}, false],
  ["a web view on iOS", `${IPHONE} Mobile/15E148`, {}, false],
  ["Chrome on Android", "Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Mobile Safari/537.36", {}, true],
  ["Firefox", "Mozilla/5.0 (X11; Linux x86_64; rv:143.0) Gecko/20100101 Firefox/143.0", {}, true],
];

for (const [name, userAgent, options, isExpected] of BROWSERS) {
  test(`${name} ${isExpected ? "tries WebTransport" : "stays on the WebSocket"}`, async (t) => {
    Object.defineProperty(globalThis, "navigator", { value: { userAgent }, configurable: true });
    globalThis.WebTransport = class {};
    const discovery = t.mock.method(globalThis, "fetch", () => new Promise(() => {}));
    const node = new FakeNode(), opening = node.socket(), token = `e30.${btoa('{"sub":"ann"}')}.`;
    const game = await connect({ nodes: "http://one", app: APP, token, WebSocket: node.WebSocket, ...options }), arena = game.arena("a");

    const socket = await opening;
    await socket.join();
    const { n } = JSON.parse(text((await socket.frame()).payload));
    const realtime = { stream: n, tick: 0, applied: 0, tickEvery: 50, inputsPerPacket: 2, inputs: [], valueless: [], decimals: {} };
    socket.message(1, JSON.stringify({ sync: n, version: 1, replies: [], view: {}, realtime }));
    await until(() => arena.status === "connected");
    assert.deepEqual(discovery.mock.calls.map((call) => call.arguments[0]), isExpected ? ["http://one/webtransport.json"] : []);
  });
}
