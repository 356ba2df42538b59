// What a real-time room keeps of a view, as the base of later deltas.

import assert from "node:assert/strict";
import { test } from "node:test";
import { captureView } from "../../rooms/server/views/check.js";

const { freeze } = Object;

test("a deeply frozen part of a view is read once, and never copied", () => {
  let reads = 0;
  const wall = new Proxy(freeze({ x: 1 }), { get: (target, key) => (reads++, target[key]) }), map = freeze([wall, freeze([])]);
  assert.equal(captureView({ map }, undefined).map, map);
  const firstReads = reads, view = captureView({ map, near: [wall] }, undefined);
  assert.equal(reads, firstReads);
  assert.ok(view.map === map && view.near[0] === wall);
});

test("a list that a view builds again with the same items keeps its previous copy", () => {
  const row = [1, 2], before = captureView([row, [3]], undefined);
  assert.equal(captureView([[1, 2], [4]], before)[0], before[0]);
  row[1] = 5;
  assert.deepEqual([captureView([row, [3, 4]], before), before], [[[1, 5], [3, 4]], [[1, 2], [3]]]);
  assert.throws(() => captureView([Array(2)], before), /JSON cannot hold/);
});

test("a frozen part that can still change is copied, and one that JSON cannot hold is rejected", () => {
  const door = { isOpen: false }, parts = { shallow: freeze([door]), computed: freeze({ get isOpen() { return door.isOpen; } }), sparse: freeze({ a: undefined }) };
  const before = captureView(parts, undefined);
  door.isOpen = true;
  const expected = (isOpen) => ({ shallow: [{ isOpen }], computed: { isOpen }, sparse: {} });
  assert.deepEqual([before, captureView(parts, before)], [expected(false), expected(true)]);
  for (const part of [freeze([NaN]), freeze(new Map()), freeze(Array(1))]) assert.throws(() => captureView({ part }, undefined), /view\.part.*JSON cannot hold/);
});
