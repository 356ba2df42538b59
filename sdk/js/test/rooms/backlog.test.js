import assert from "node:assert/strict";
import { test } from "node:test";
import { Link } from "../../rooms/page/link.js";
import { WINDOW } from "../../rooms/shared/protocol.js";
import { countArrayWork } from "../array-work.js";

/** Returns a link whose first sync was answered with the given fields, and the calls that it sends. */
function openLink(t, fields) {
  const sent = [], link = new Link(() => ({ send: (text) => sent.push(JSON.parse(text)), close: async () => {} }), {});
  link.open();
  link.handle({ sync: sent.pop().n, life: "life", ...fields });
  t.after(() => link.end(1000, ""));
  return { link, sent };
}

const callMany = (link, count) => Array.from({ length: count }, (_, i) => link.call("echo", i));

test("a reply costs the same however many calls wait, and calls leave in order", async (t) => {
  const { link, sent } = openLink(t, { view: 0 }), count = 20 * WINDOW, results = callMany(link, count);
  assert.equal(sent.length, WINDOW);
  const work = countArrayWork(() => {
    for (const { n, input } of sent) link.handle({ replies: [{ n, value: input }] }); // `sent` grows meanwhile
  });
  assert.ok(work <= count * WINDOW, `${work} items`);
  assert.deepEqual(await Promise.all(results), results.map((_, i) => i));
  assert.deepEqual(sent.map(({ input }) => input), results.map((_, i) => i));
});

test("create overtakes more than a window of calls that await the first view", (t) => {
  const { link, sent } = openLink(t, {});
  void Promise.allSettled([...callMany(link, 2 * WINDOW), link.call("create", "first"), link.call("create", "second")]);
  assert.deepEqual(sent.map(({ input }) => input), ["first", "second"]);
});

for (const [name, code, stop] of [
  ["closes", "failed", (link) => link.end(1006, "Broken")],
  ["is deleted", "deleted", (link) => link.handle({ deleted: true })],
  ["gets a new version", "outdated", (link, sent) => {
    const replies = sent.map(({ n }) => ({ n }));
    link.sync();
    link.handle({ sync: sent.at(-1).n, life: "life", version: 1, replies });
  }],
]) {
  test(`calls beyond the window are rejected when the room ${name}`, async (t) => {
    const { link, sent } = openLink(t, { view: 0 }), results = Promise.allSettled(callMany(link, 3 * WINDOW));
    stop(link, sent);
    assert.deepEqual((await results).slice(WINDOW).map(({ reason }) => reason.code ?? reason.outcome), Array(2 * WINDOW).fill(code));
  });
}
