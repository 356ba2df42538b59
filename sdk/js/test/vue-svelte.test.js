// Rooms in the reactive state of Vue and Svelte.

import assert from "node:assert/strict";
import { test } from "node:test";
import { proxy as $state } from "svelte/internal/client";
import * as svelte5 from "svelte/store";
import * as svelte4 from "svelte4/store";
import { computed, isReactive, isReadonly, reactive, readonly, ref, toRaw, triggerRef } from "vue";
import { fakeGame } from "./fake-game.js";
import { join } from "./fake.js";

const containers = {
  ref: (value) => ref(value).value,
  reactive: (value) => reactive({ value }).value,
  readonly: (value) => readonly({ value }).value,
  $state: (value) => $state({ value }).value,
};

for (const [name, keep] of Object.entries(containers)) {
  test(`games and rooms pass through ${name} unchanged`, async (t) => {
    const game = fakeGame([]), { room, first } = join(t);
    await (await first).join();
    for (const value of [game, game.match("1"), room]) {
      assert.ok(keep(value) === value && toRaw(value) === value && !isReactive(value) && !isReadonly(value));
    }
  });
}

test("triggerRef updates what Vue has computed from a room", () => {
  const sessions = [], room = ref(fakeGame(sessions).match()), state = computed(() => room.value.state);
  room.value.subscribe(() => triggerRef(room));
  assert.equal(state.value, undefined);
  sessions[0].join("view");
  assert.equal(state.value, "view");
});

for (const [name, { derived, get }] of Object.entries({ svelte4, svelte5 })) {
  test(`a typed room is a store in ${name}`, () => {
    const sessions = [], room = fakeGame(sessions).match(), seen = [];
    const stop = derived(room, ($room) => $room.state ?? $room.status).subscribe((value) => seen.push(value));
    sessions[0].join("first");
    stop();
    sessions[0].say({ view: "second" });
    assert.deepEqual([seen, get(room).state, get(room).drop], [["connecting", "first"], "second", room.drop]);
  });

  test(`a plain room is a store in ${name}`, async (t) => {
    const { room, first } = join(t), seen = [];
    const stop = derived(room, ($room) => $room.status).subscribe((value) => seen.push(value));
    await (await first).join();
    stop();
    await room.close();
    assert.deepEqual([seen, get(room).status], [["connecting", "connected"], "closed"]);
  });
}

test("other listeners of a typed room run only after a change, and get no value", async () => {
  const sessions = [], room = fakeGame(sessions).match(), calls = [], render = (force) => calls.push(force);
  const stop = room.subscribe(() => calls.push(stop()));
  const changed = new Promise((resolve) => room.subscribe(resolve)).then(render);
  room.subscribe(render);
  await new Promise(setImmediate);
  assert.deepEqual(calls, []);
  sessions[0].join("view");
  await changed;
  assert.deepEqual(calls, [undefined, undefined, undefined]);
});
