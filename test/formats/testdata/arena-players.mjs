// The players of arena.mjs, on the packages of the given checkout. APP_SECRET has the app's secret.
//
//   node arena-players.mjs CHECKOUT URL       plays, prints the ID of the closed room, and stays connected
//   node arena-players.mjs CHECKOUT URL ID    checks that the room continues

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { createRequire } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";

const [checkout, nodes, storedId] = process.argv.slice(2);
const sdk = pathToFileURL(`${checkout}/sdk/js/`);
const { issueToken } = await import(`${sdk}backend/backend.js`);
const { connect } = await import(`${sdk}rooms/page/play.js`);

const secret = process.env.APP_SECRET;
const app = createHash("sha256").update(secret).digest("hex");
const WebSocket = createRequire(sdk)("ws");

/** @param {string} user */
const connectAs = (user) => connect({ nodes, app, token: issueToken(secret, { user }), WebSocket });
const [ann, bob, cat] = await Promise.all(["ann", "bob", "cat"].map(connectAs));

/** @param {any} room Ann's handle @param {number} x where her ship must arrive */
async function fly(room, x) {
  room.fly();
  while (room.state.ann.x !== x) await sleep(10);
}

async function play() {
  const room = await ann.arena.match("ranked");
  assert.equal((await bob.arena.match("ranked")).id, room.id);
  await fly(room, 2.5);
  await room.claim(); // also commits the input
  await cat.arena.match("ranked");
  console.log(room.id);
}

/** @param {string} id */
async function checkContinues(id) {
  await assert.rejects(cat.arena(id).joined, { code: "closed" });
  const room = ann.arena(id);
  assert.deepEqual(await room.joined, { ann: { x: 2.5, coins: 10 }, bob: { x: 0, coins: 0 } });
  await assert.rejects(room.claim(), { code: "rate-limited" });
  assert.equal(await bob.arena(id).claim(), 10);
  await fly(room, 5);

  assert.notEqual((await cat.arena.match("ranked")).id, id);
  process.exit();
}

await (storedId ? checkContinues(storedId) : play());
