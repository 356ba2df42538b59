// Runs in a starter's folder. It calls the handlers directly, because two windows cannot force these orders of events.
import assert from "node:assert/strict";
import { test } from "node:test";
import { newGame } from "./server/game.ts";
import { find } from "./server/lobby.ts";
import { match } from "./server/match.ts";

const [ann, bob, eve] = ["ann", "bob", "eve"].map((user) => ({ user, name: user, online: true, send() {} }));

test("a second click leads to the seat that is held for the player", () => {
  const matches = {}, id = find(matches, ann);
  assert.deepEqual([find(matches, bob), find(matches, bob)], [id, id]);
  assert.notEqual(find(matches, eve), id);
});

test("a room that the page cannot open is no match", () => {
  assert.throws(() => match.load({ id: "chess", sessions: [], setAlarm() {} }), /no such match/i);
});

test("after a crash, the first join does not end the turn before the other player's move arrives", () => {
  const saved = JSON.stringify({ ...newGame(), players: [ann, bob], deadline: 1 }), start = Date.now();
  const room = { id: "m0123456789", saved, sessions: [], alarm: 0, setAlarm: (time) => room.alarm = time };
  match.load(room);
  room.sessions.push(bob);
  match.join(room, bob);
  assert.ok(room.alarm >= start + 1000, `the alarm is due after ${room.alarm - start} ms`);
});
