// Rooms in the reactive state of Vue and Svelte.

import assert from "node:assert/strict";
import { test } from "node:test";
import { proxy as $state } from "svelte/internal/client";
import * as svelte5 from "svelte/store";
import * as svelte4 from "svelte4/store";
import { computed, createRenderer, h, isReactive, isReadonly, onUnmounted, reactive, readonly, ref, shallowRef, toRaw, triggerRef } from "vue";
import { watchRoom } from "../../rooms/page/client.js";
import { fakeGame } from "../fake-game.js";
import { join } from "../fake.js";

async function closedSessions(sessions) {
  await new Promise(setImmediate);
  return sessions.map(({ closed }) => closed);
}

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

  test(`watchRoom stays in the room while one store replaces another in ${name}`, async () => {
    const sessions = [], game = fakeGame(sessions), seen = [];
    const mount = () => derived(watchRoom(game.match), ($room) => $room.state).subscribe((state) => seen.push(state));
    const unmountFirst = mount();
    sessions[0].join("first");
    unmountFirst();
    const unmountSecond = mount();
    assert.deepEqual(await closedSessions(sessions), [false]);
    sessions[0].say({ view: "second" });
    unmountSecond();
    assert.deepEqual([seen, await closedSessions(sessions)], [[undefined, "first", "first", "second"], [true]]);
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

test("native and parameterless listeners of a typed room run only after a change, and get no value", async () => {
  const sessions = [], room = fakeGame(sessions).match(), calls = [], render = (...args) => calls.push(args[0]);
  const stop = room.subscribe(() => calls.push(stop()));
  const changed = new Promise((resolve) => room.subscribe(resolve)).then(render);
  room.subscribe(render);
  await new Promise(setImmediate);
  assert.deepEqual(calls, []);
  sessions[0].join("view");
  await changed;
  assert.deepEqual(calls, [undefined, undefined, undefined]);
});

test("a listener that declares a parameter gets the room, whether or not it has a name", () => {
  const sessions = [], room = fakeGame(sessions).match(), seen = [], named = ({ state }) => seen.push(state);
  room.subscribe(named);
  room.subscribe(function (value) { named(value); });
  sessions[0].join("view");
  assert.deepEqual(seen, [undefined, undefined, "view", "view"]);
});

test("watchRoom counts each subscription once, and rejoins for a later one", async (t) => {
  const sessions = [], store = watchRoom(fakeGame(sessions).match), seen = [], listener = (...args) => seen.push(args[0].state);
  assert.throws(() => store.subscribe(() => assert.fail()));
  assert.deepEqual([store.get().status, sessions], ["connecting", []]);
  const stopFirst = store.subscribe(listener), stopSecond = store.subscribe(listener);
  stopFirst();
  stopFirst();
  assert.deepEqual(await closedSessions(sessions), [false]);
  sessions[0].join("view");
  stopSecond();
  assert.deepEqual([await closedSessions(sessions), seen], [[true], [undefined, undefined, "view"]]);
  t.after(store.subscribe(listener));
  assert.deepEqual(await closedSessions(sessions), [true, false]);
});

test("the guide's Vue recipe updates a child's prop, survives a swap, and leaves on unmount", async () => {
  const sessions = [], game = fakeGame(sessions), root = {};
  const { render } = createRenderer({ createComment: () => ({}), insert() {}, remove() {}, parentNode: () => root, nextSibling() {} });
  let shown;
  const Child = ({ match }) => void (shown = match.state);
  const Parent = {
    setup() {
      const store = watchRoom(game.match), match = shallowRef(store.get());
      onUnmounted(store.subscribe((room) => match.value = room));
      return () => h(Child, { match: match.value });
    },
  };
  render(h(Parent, { key: 1 }), root);
  sessions[0].join("first");
  render(h(Parent, { key: 2 }), root);
  assert.deepEqual([await closedSessions(sessions), shown], [[false], "first"]);
  sessions[0].say({ view: "second" });
  assert.deepEqual([await closedSessions(sessions), shown], [[false], "second"]);
  render(null, root);
  assert.deepEqual(await closedSessions(sessions), [true]);
});
