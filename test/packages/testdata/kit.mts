// Uses the test kit as a strict TypeScript project would.

import { test } from "node:test";
import { Room, call } from "@trunkline/rooms";
import { startGame } from "@trunkline/rooms/testing";

class Counter extends Room {
  state = { count: 0 };
  add = call(() => ++this.state.count);
}

test("the calls have types", async (t) => {
  const counter = (await startGame(t, { counter: Counter })).as("ann").counter();
  const count: number = await counter.add();
  // @ts-expect-error
  counter.subtract(count);
});
