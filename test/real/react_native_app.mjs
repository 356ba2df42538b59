// Uses the JavaScript client with React Native's globals. The arguments are a node's URL and an app's ID. The app's backend
// greets with the room's initial data and the client's version, echoes messages, and closes a client that sends "kick".

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { sockets } from "./react_native_globals.mjs";

const { connect, createRoom, login } = await import("../../sdk/js/client/client.js");
const { auto } = await import("../../sdk/js/client/auto.js");

const [node, app] = process.argv.slice(2);
const where = { nodes: node, app };
const next = (room, event) => new Promise((resolve) => room.on(event, (...values) => resolve(values)));
const nextText = async (room) => String((await next(room, "message"))[0]);

const token = await login({ ...where, nickname: "Zoë", remember: true });
assert.equal(await login({ ...where, remember: true }), token, "the login is remembered");

const id = await createRoom({ ...where, token, data: Uint8Array.of(104, 105) });
const room = connect({ ...where, room: id, remember: true, unreliable: true, keep: 1000 });
assert.equal(await nextText(room), 'data "hi", version ""');
assert.equal(room.user, JSON.parse(Buffer.from(token.split(".")[1], "base64url")).id);

const large = "é€😀".repeat(10_000);
room.send(large);
assert.throws(() => room.send("more"), { name: "QuotaExceededError" });
assert.equal(await nextText(room), large);

room.send("position", { unreliable: true });
assert.equal(await nextText(room), "position");

while (room.buffered) await sleep(5); // an acknowledgement has no event, so this polls
sockets.at(-1).terminate();
room.send("after a break");
assert.equal(await nextText(room), "after a break");

room.send("kick");
assert.deepEqual(await next(room, "status"), ["closed", { code: 4600, reason: "adiós", final: true }]);

const regions = auto(node.replace("127.0.0.1", "127.1")); // another spelling, so that the measured region is a new entry
while (regions.length < 2) await sleep(5); // the list grows without an event, so this polls
assert.equal(regions[1], node);

process.exit(); // the timeouts of finished requests are still pending
