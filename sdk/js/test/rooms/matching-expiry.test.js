// A room's reports and its matchmaker, in fake time, without a node.

import assert from "node:assert/strict";
import { test } from "node:test";
import { matchmakerFor } from "../../rooms/server/matching/matchmaker.js";
import { Seating } from "../../rooms/server/matching/seating.js";
import { matchID } from "../../rooms/shared/matching.js";
import { pass } from "../realtime.js";
import { loadAlone } from "../typed.js";

test("a room stays listed while its player waits, even if its reports are late, and expires once it is gone", async () => {
  const matchmaker = loadAlone(matchmakerFor(2, 1)), id = matchID("0123456789ab", ""), unloaded = new AbortController();
  let delay = 0;
  const room = {
    signal: unloaded.signal, sessions: [], do: (action) => action(),
    post: (_, use) => setTimeout(() => matchmaker.run((object) => object.report(...JSON.parse(use).slice(1))), delay),
  };
  async function listedAfter(ms) {
    await pass(ms);
    await matchmaker.run((object) => {
      object.report("other", { region: "", users: ["bob"] }); // an empty matchmaker would delete itself
      object.alarm();
    });
    return matchmaker.state.rooms.map((listing) => listing.id).sort();
  }

  new Seating({ kind: { name: "table" }, room, record: { phase: "present", online: ["ann"] }, isUsed: true }, id, 2).update();
  for (let second = 0; second < 600; second += 5) {
    if (second === 300) delay = 30_000;
    assert.deepEqual(await listedAfter(5000), [id, "other"], `after ${second} s`);
  }

  unloaded.abort();
  await pass(delay);
  assert.deepEqual(await listedAfter(60_000), ["other"]);
});
