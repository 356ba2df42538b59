// A client's search, against scripted rooms.

import assert from "node:assert/strict";
import { test } from "node:test";
import { gameOf } from "../../rooms/page/game.js";
import { withMatch } from "../../rooms/page/match.js";

const deleted = (link) => link.end(1000, "Room deleted");
const shows = (view) => (link, { n }) => link.receive(JSON.stringify({ sync: n, view }));

/** Each session responds to its first message with the next step of the script. */
function scriptedGame(...script) {
  const opened = [];
  const dial = (name) => (link) => {
    const step = script[Math.min(opened.push(name), script.length) - 1];
    let hasResponded = false;
    const send = (text) => queueMicrotask(() => {
      if (!hasResponded) step(link, JSON.parse(text));
      hasResponded = true;
    });
    return { send, close: async () => {} };
  };
  return { game: withMatch(gameOf({ dial })), opened };
}

test("a search opens the matchmaker again if that deletes itself meanwhile", async () => {
  const { game, opened } = scriptedGame(deleted, shows("m-1"), shows({}));
  assert.equal((await game.table.match()).id, "m-1");
  assert.deepEqual(opened, ["table-match", "table-match", "table:m-1"]);
  await game.close();
});

test("a search fails if the matchmaker is deleted every time", async () => {
  const { game, opened } = scriptedGame(deleted);
  await assert.rejects(game.table.match(), { code: "deleted" });
  assert.equal(opened.length, 20);
});
