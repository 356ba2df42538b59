// The codec of real-time rooms.

import assert from "node:assert/strict";
import { test } from "node:test";
import { InputQueue } from "../../rooms/server/realtime/inputs.js";
import { Reader } from "../../rooms/shared/realtime/bytes.js";
import { DeltaCodec } from "../../rooms/shared/realtime/delta.js";
import { encode } from "../delta.js";

test("a short input that expands into a huge value is rejected", () => {
  const codec = new DeltaCodec(), queue = new InputQueue(0, 20);
  let value = { list: [] };
  const receive = (number, before) => queue.receive({ first: number, hasBase: number > 1 }, new Reader(encode(codec, before, value)), {});
  receive(1);
  assert.throws(() => {
    for (let number = 2; number < 100; number++) {
      const before = value;
      value = { list: [...before.list, ...Array(8).fill({ text: "x".repeat(20) })] };
      receive(number, before);
    }
  }, SyntaxError);
  assert.ok(queue.waiting.every(({ json }) => json.length < 1000));
});

test("a delta costs a few bytes for each change", () => {
  const sizeOf = (before, after, decimals) => encode(new DeltaCodec(decimals), before, after).length;
  const list = Array.from({ length: 1000 }, (_, id) => ({ id, x: id + 0.5, y: 2 * id })), move = (item) => ({ ...item, x: item.x + 1.04 });
  assert.equal(sizeOf(list, structuredClone(list)), 1);
  assert.ok(sizeOf(list, list.with(500, move(list[500])), { x: 1 }) < 10);
  assert.ok(sizeOf(list, [...list.slice(3), { id: 1000, x: 1001.5, y: 2000 }], { x: 1 }) < 12);
  assert.ok(sizeOf(list, list.filter(({ id }) => id % 100).map(move), { x: 1 }) < 3.1 * list.length);
  assert.equal(sizeOf({ x: 1 }, { x: 1.04 }, { x: 1 }), 1);
});
