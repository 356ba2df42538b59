// A client's search, against scripted rooms.

import assert from "node:assert/strict";
import { test } from "node:test";
import { gameOf } from "../../rooms/page/game.js";
import { withMatch } from "../../rooms/page/match.js";
import { until } from "../clock.js";
import { pass } from "../realtime.js";

const deleted = (link) => link.end(1000, "Room deleted");
const room = (link, { n }) => link.receive(JSON.stringify({ sync: n, life: "a", view: {} }));
const slowRoom = (link, message) => setTimeout(() => room(link, message), 7000);
/** Responds to each `find` with the next ID, as a matchmaker of 0.8.0 may. */
const offers = (...ids) => (link, { n, call }) => call ? link.receive(JSON.stringify({ replies: [{ n, value: ids.shift() }] })) : room(link, { n });

/** Each session responds to its messages with the next step of the script. */
function scriptedGame(...script) {
  const opened = [];
  const dial = (name) => (link) => {
    const step = script[Math.min(opened.push(name), script.length) - 1];
    return { send: (text) => queueMicrotask(() => step(link, JSON.parse(text))), close: async () => {} };
  };
  return { game: withMatch(gameOf({ dial })), opened };
}

async function outcomeOf(search) {
  let outcome;
  search.then(({ id }) => outcome = id, (error) => outcome = error);
  await until(() => outcome);
  return outcome;
}

test("a search opens the matchmaker again if that deletes itself meanwhile", async () => {
  const { game, opened } = scriptedGame(deleted, offers("m-1"), room);
  assert.equal(await outcomeOf(game.table.match()), "m-1");
  assert.deepEqual(opened, ["table-match", "table-match", "table:m-1"]);
});

test("a search fails if the matchmaker is deleted every time", async () => {
  const { game, opened } = scriptedGame(deleted);
  assert.equal((await outcomeOf(game.table.match())).name, "TimeoutError");
  const { length } = opened;
  await pass(5000);
  assert.equal(opened.length, length);
});

test("a search keeps an offer that is a bare ID, although its join is slow", async () => {
  const { game } = scriptedGame(offers("m-1", "m-2"), slowRoom);
  assert.equal(await outcomeOf(game.table.match()), "m-1");
});

test("invalid options are rejected before anything is sent", async () => {
  const { game, opened } = scriptedGame(room);
  for (const options of [["bob"], { parties: [] }, { party: "bob" }, { key: 1 }, new AbortController().signal]) {
    await assert.rejects(game.table.match(options), TypeError);
  }
  await assert.rejects(game.table.invite({ party: ["bob"] }), TypeError);
  await assert.rejects(game.table.match({ signal: AbortSignal.abort() }), { name: "AbortError" });
  assert.deepEqual(opened, []);
});

/** Waits for a reason until `ms`, and admits the player a second later. */
const stalledRoom = (reason, ms) => (link, message) => {
  link.noteConnection(true, reason);
  setTimeout(() => link.noteConnection(true, undefined), ms);
  setTimeout(() => room(link, message), ms + 1000);
};
/** Offers each room until the client skips it. */
const firstUnskipped = (link, { n, call, input }) => {
  if (!call) return room(link, { n });
  link.receive(JSON.stringify({ replies: [{ n, value: { room: ["m-1", "m-2", "m-3"].find((id) => !input.includes(id)), isFinal: true } }] }));
};

for (const [reason, ms, want] of [["loading", 7000, "m-1"], ["slow-store", 7000, "m-1"], ["loading", 12_000, "m-2"], ["slow-handler", 7000, "m-2"]]) {
  test(`a search whose room waits ${ms} ms with the reason ${reason} ends in ${want}`, async () => {
    const { game } = scriptedGame(firstUnskipped, stalledRoom(reason, ms), room);
    assert.equal(await outcomeOf(game.table.match()), want);
  });
}

for (const [reason, want] of [["slow-store", "m-1"], ["loading", "m-2"], ["slow-handler", "m-2"]]) {
  test(`a search whose last seat waits 45 s with the reason ${reason} ends in ${want}`, async () => {
    const lastSeats = (link, { n, call, input }) => {
      if (!call) return room(link, { n });
      link.receive(JSON.stringify({ replies: [{ n, value: { room: `m-${input.length}`, isFinal: true, fillsRoom: true } }] }));
    };
    const { game } = scriptedGame(lastSeats, stalledRoom(reason, 45_000), room);
    assert.equal(await outcomeOf(game.table.match()), want);
  });
}

test("a search outlasts two rooms that never load", async () => {
  const stuck = (link) => link.noteConnection(true, "loading");
  const { game } = scriptedGame(firstUnskipped, stuck, stuck, room);
  assert.equal(await outcomeOf(game.table.match()), "m-3");
});

test("a search outlasts a database failover, during which no room loads", async () => {
  const recovery = Date.now() + 45_000;
  const anyUnskipped = (link, { n, call, input }) => {
    if (!call) return room(link, { n });
    link.receive(JSON.stringify({ replies: [{ n, value: { room: `m-${input.length}`, isFinal: true } }] }));
  };
  const { game } = scriptedGame(anyUnskipped, (link, message) => stalledRoom("loading", recovery - Date.now())(link, message));
  assert.equal(await outcomeOf(game.table.match()), "m-4");
});
