import assert from "node:assert/strict";
import { test } from "node:test";
import { type Lobby, find, record } from "./lobby.ts";

test("the lobby pairs players, and a late report cannot bring a finished match back", () => {
  const [ann, bob, eve] = ["ann", "bob", "eve"].map((user) => ({ user, name: user, online: true }));
  const matches: Lobby = {}, id = find(matches, ann);
  assert.equal(find(matches, bob), id);
  assert.notEqual(find(matches, eve), id);
  record(matches, { id, players: [], epoch: "10", count: 2 });
  record(matches, { id, players: [ann, bob], epoch: "10", count: 1 });
  record(matches, { id, players: [ann], epoch: "9", count: 3 });
  assert.deepEqual(matches[id].players, []);
});
