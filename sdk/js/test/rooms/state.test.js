// What a function's writes through `this.state` can and cannot reach.

import { until } from "../clock.js";
import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { produce } from "immer";
import { Room, copy, refuse } from "../../rooms/server/rooms.js";
import { describeBuiltins, loadAlone } from "../typed.js";

class Game extends Room {
  state = { list: [{ id: 1 }], units: { orc: { life: 10 } } };
}

function gate() {
  let open;
  return Object.assign(new Promise((resolve) => open = resolve), { open });
}

// A write through `this.state` changes only that room's state.
test("a constant that is assigned and then changed stays intact, however the function ends", async () => {
  const EMPTY = { rows: [[0], [0]], note: undefined }, intact = structuredClone(EMPTY);
  const ways = [
    (room) => (room.state.board = EMPTY, room.state.board),
    (room) => (room.state.board = { ...EMPTY }, room.state.board),
    (room) => (room.state.board = Object.freeze({ ...EMPTY }), room.state.board),
    (room) => (room.state.board = {}, room.state.board.rows = EMPTY.rows, room.state.board),
    (room) => (room.state = { board: EMPTY }, room.state.board),
    (room) => Object.assign(room.state, { board: EMPTY }).board,
    (room) => room.state.board ??= EMPTY,
    (room) => room.state.board ??= room.state.list && EMPTY,
    ({ state }) => {
      state.board = { deck: Array(3000).fill(0) };
      for (let i = 0; i < 10; i++) state.board.deck.pop();
      delete state.board.deck;
      state.board.rows = EMPTY.rows;
      return state.board;
    },
  ];
  for (const place of ways) {
    const room = loadAlone(Game), play = (end) => room.run((object) => (place(object).rows[1].push(7), end()));
    assert.equal((await play(() => refuse("no"))).refused, "no");
    await assert.rejects(play(() => assert.fail("bug")), /bug/);
    await play(() => {});
    assert.deepEqual([room.state.board, EMPTY, room.warnings], [{ rows: [[0], [0, 7]] }, intact, []], String(place));
    assert.deepEqual([Object.isFrozen(EMPTY.rows), Reflect.ownKeys(EMPTY)], [false, ["rows", "note"]]);
  }
});

test("an added object keeps its identity, and the state compares like plain data", async () => {
  const room = loadAlone(Game);
  await room.run(({ state }) => {
    const { list } = state, p = { id: 2, bag: [] };
    list.push(p);
    p.x = 1;
    list[1].bag.push("key");
    assert.deepEqual([list[1] === p, list.indexOf(p), list.includes(list[0]), new Set(list).has(p), p.bag], [true, 1, true, true, ["key"]]);
    assert.deepEqual(list.filter((other) => other !== p), [{ id: 1 }]);
    assert.deepEqual(state, { list: [{ id: 1 }, { id: 2, bag: ["key"], x: 1 }], units: { orc: { life: 10 } } });
    // eslint-disable-next-line no-prototype-builtins
    assert.deepEqual([state.units.hasOwnProperty("orc"), p.hasOwnProperty("constructor"), state.constructor, list.constructor], [true, false, Object, Array]);
    assert.deepEqual([structuredClone(p), copy(p), inspect(state.units)], [p, p, "{ orc: { life: 10 } }"]);
  });
  assert.deepEqual(room.state.list[1], { id: 2, bag: ["key"], x: 1 });
});

test("an empty object keeps its identity too", async () => {
  await loadAlone(Game).run(({ state }) => {
    const hand = state.units.hand ??= [];
    assert.deepEqual([state.units.hand === hand, structuredClone(state.units.hand)], [true, []]);
  });
});

test("an object that is never read from the state keeps the writes that are made to it directly", async () => {
  const room = loadAlone(Game), order = {};
  await room.run(({ state }) => (state.list.push(order), order.total = 5));
  assert.deepEqual([order, room.state.list[1]], [{ total: 5 }, { total: 5 }]);
});

test("rooms that use one constant while another awaits each keep their own writes", async () => {
  const EMPTY = { cells: [0, 0, 0] }, rooms = [0, 1, 2].map(() => loadAlone(Game)), wait = gate();
  const runs = rooms.slice(0, 2).map((room, i) => room.run(async ({ state }) => {
    state.list.push(EMPTY);
    const { cells } = state.list[1];
    cells[i]++;
    await wait;
    cells[i]++;
    return state.list.indexOf(EMPTY);
  }));
  await rooms[2].run(({ state }) => state.list.push(EMPTY, copy(EMPTY)));
  assert.deepEqual(rooms[2].state.list[2], { cells: [0, 0, 0] });
  const fresh = loadAlone(class extends Room { state = { list: [{}, EMPTY] }; });
  wait.open();
  assert.deepEqual(await Promise.all(runs), [{ value: 1 }, { value: 1 }]);
  assert.deepEqual([...rooms, fresh].map(({ state }) => state.list[1].cells), [[2, 0, 0], [0, 2, 0], [0, 0, 0], [0, 0, 0]]);
  assert.deepEqual(EMPTY, { cells: [0, 0, 0] });
});

test("a constant that an awaiting room only reads keeps its identity elsewhere, and can be changed by a synchronous function", async () => {
  const SWORD = { wear: 0 }, first = loadAlone(Game), second = loadAlone(Game), wait = gate();
  const running = first.run(({ state }) => (state.item = SWORD, state.item.wear, wait));
  await second.run(({ state }) => {
    state.list = [{}, SWORD];
    assert.ok(state.list[1] === SWORD);
    state.list[state.list.indexOf(SWORD)].wear++;
  });
  wait.open();
  await running;
  assert.deepEqual([first.state.item, second.state.list[1], SWORD], [{ wear: 0 }, { wear: 1 }, { wear: 0 }]);
});

test("a function that has timed out no longer holds a shared object", async () => {
  const CONFIG = { price: 1 }, room = loadAlone(Game, { functionTimeout: 1 });
  let error;
  room.run(({ state }) => (state.config = CONFIG, state.config.price, gate())).catch((thrown) => error = thrown);
  await until(() => error);
  CONFIG.price = 2;
  assert.deepEqual(await room.run(({ state }) => (state.config ??= CONFIG, state.config.price)), { value: 2 });
});

test("two rooms that hold the same constant through ??= may read it, but a write fails with the path", async () => {
  const EMPTY = [], both = (before, after) => Promise.allSettled([1, 2].map(() => loadAlone(Game).run(async ({ state }) => {
    const hand = state.units.hand ??= EMPTY;
    hand.push(...before);
    await null;
    hand.push(...after);
    return hand.length;
  }))).then((ends) => ends.map(({ value, reason }) => value?.value ?? /state\.units\.hand .*copy/.test(reason.message)));
  assert.deepEqual([await both([], []), await both([1], []), await both([], [1]), EMPTY], [[0, 0], [1, true], [true, true], []]);
});

test("a part of another room's state is copied, even while that room awaits", async () => {
  const first = loadAlone(Game), second = loadAlone(Game), wait = gate();
  let shared;
  const running = first.run(({ state }) => (shared = state.units, wait));
  await second.run(({ state }) => (state.units = shared, state.units.orc.life = 1));
  wait.open();
  await running;
  assert.deepEqual([first.state.units.orc, second.state.units.orc], [{ life: 10 }, { life: 1 }]);
});

// A function that times out changes nothing, even if it continues later.
test("a function that times out changes neither its room nor a constant", async () => {
  const EMPTY = [], room = loadAlone(Game, { functionTimeout: 5000 }), wait = gate(), began = Date.now();
  let error, hasFinished;
  room.run(async (object) => {
    const { state } = object;
    state.list = EMPTY;
    const { list } = state;
    list.push(1);
    await wait;
    list.push(2);
    state.list.push(3);
    object.state.units.orc.life = 0;
    hasFinished = true;
  }).catch((thrown) => error = thrown);
  await until(() => error);
  assert.deepEqual([Date.now() - began, error.cause.name, EMPTY], [5000, "TimeoutError", []]);
  assert.match(error.cause.message, /^test\.act exceeded/);
  wait.open();
  await until(() => hasFinished);
  assert.deepEqual([room.state, EMPTY], [new Game().state, []]);
});

test("a slow function succeeds within its timeout, or without one", async () => {
  for (const functionTimeout of [undefined, 50_001]) {
    let outcome;
    void loadAlone(Game, { functionTimeout }).run(() => new Promise((resolve) => setTimeout(resolve, 50_000, "done"))).then((end) => outcome = end);
    await until(() => outcome);
    assert.equal(outcome.value, "done");
  }
  for (const functionTimeout of [0, "5s", NaN, 2 ** 31]) assert.throws(() => loadAlone(Game, { functionTimeout }), /invalid functionTimeout/);
});

test("a client's key never changes a built-in object", async () => {
  const room = loadAlone(Game), before = describeBuiltins();
  for (const reach of [({ state }) => state.units, ({ state }) => state.list, ({ state }) => (state.added = { a: {} }, state.added.a)]) {
    assert.deepEqual(await room.run((object) => reach(object)["__proto__"] === undefined), { value: true });
    await assert.rejects(room.run((object) => reach(object)["__proto__"] ??= {}), /state.* cannot have the key "__proto__"/);
    for (const keys of [["constructor"], ["constructor", "prototype"], ["valueOf"], ["toString", "__proto__", "__proto__"]]) {
      const write = (key) => room.run((object) => (keys.reduce((part, step) => part[step], reach(object))[key] = 1, refuse("no")));
      for (const key of ["life", "toString"]) await assert.rejects(write(key), /a write through state\..*Object\.hasOwn/);
    }
  }
  await assert.rejects(room.run(({ state }) => state.units["__proto__"].life = 1, "read"), /Object\.prototype\.life/);
  await assert.rejects(room.run(({ state }) => state.units.orc.life["__proto__"].life = 1), /Number\.prototype\.life/);
  for (const write of [
    ({ state }) => void (state.units["hasOwnProperty"]["__proto__"] = {}),
    ({ state }) => void (state.units["constructor"]["values"] = state.units["constructor"]["entries"]),
    ({ state }) => state.units["constructor"]["keys"].life = 1,
    ({ state }) => state.units.orc.life["__proto__"]["toFixed"] = 1,
    ({ state }) => void Object.assign(state.units["constructor"].prototype, { get: 1, hasOwnProperty: 1 }),
  ]) await assert.rejects(room.run(write), /went to the built-in/);
  assert.deepEqual([describeBuiltins(), (1).life], [before, undefined]);

  await room.run(({ state }) => (state.units.constructor = { life: 1 }, state.units.constructor.life++));
  assert.deepEqual(room.state.units.constructor, { life: 2 });
});

test("a built-in object is intact while the function that wrote to it awaits", async () => {
  const wait = gate(), running = loadAlone(Game).run(({ state }) => (state.units.constructor.prototype.life = 1, wait));
  await null;
  assert.equal({}.life, undefined);
  wait.open();
  await assert.rejects(running, /state\.units\.constructor/);
});

test("a frozen object may contain parts of the state, and a write to it names the path", async () => {
  const room = loadAlone(Game);
  await assert.rejects(room.run(({ state }) => (state.list = Object.freeze([]), state.list.push(1))), /state\.list is frozen, so assign copy/);
  await room.run(({ state }) => state.last = Object.freeze({ unit: state.list.pop() }));
  assert.deepEqual(structuredClone(room.state.last), { unit: { id: 1 } });
});

test("a migration neither shares nor freezes a constant", () => {
  const EMPTY = [], room = loadAlone(class extends Room { migrate() { return { list: EMPTY }; } }, { saved: Buffer.from("old") });
  assert.deepEqual([room.state, Object.isFrozen(EMPTY)], [{ list: [] }, false]);
});

test("an object at two paths gets one warning, and one that only moves gets none", async () => {
  const room = loadAlone(Game);
  await room.run(({ state }) => {
    state.list.unshift({ id: 0 }, state.units.orc);
    state.list = state.list.reverse().filter(Boolean);
    delete state.units.orc;
  });
  assert.deepEqual(room.warnings, []);
  for (const key of ["a", "b"]) await room.run(({ state }) => state.units[key] = state.list[0]);
  assert.equal(room.warnings.length, 1);
  assert.match(room.warnings[0], /test\.act: state\.list\[0\] and state\.units\.a are the same object.*copy/);
});

test("a constant that is changed without going through the state gets a warning", async () => {
  const EMPTY = [], room = loadAlone(Game);
  for (const card of [1, 2]) await room.run(({ state }) => (EMPTY.push(card), state.list = EMPTY));
  assert.match(room.warnings.join(), /state\.list was assigned a shared object that has changed/);
});

test("a loop over a new list neither scans it at every step nor changes its identity", async () => {
  let scans = 0;
  await loadAlone(Game).run(({ state }) => {
    const list = [{ get x() { return ++scans; } }];
    state.list = list;
    for (let x = 1; x < 3000; x++) state.list.push({ x });
    assert.ok(state.list === list);
  });
  assert.ok(scans < 100, `${scans} scans`);
});

// An object that a function has added keeps its contents for code that gets it later.
test("a finished object keeps its contents, and a failed function's is restored", async () => {
  const room = loadAlone(Game), orders = [];
  const buy = (end) => room.run(({ state }) => {
    orders.push(state.order = { items: [] });
    state.order.items.push("sword");
    state.order.isPaid = true;
    return end?.();
  });
  await buy();
  await room.run(({ state }) => void state.order.items.push("shield"));
  await buy(() => refuse("no"));
  assert.deepEqual([orders, room.warnings], [[{ items: ["sword"], isPaid: true }, { items: [] }], []]);
});

test("a write through a variable reaches no other room through a spread constant", async () => {
  const NEW_PLAYER = { hand: [], stats: { wins: 0 } }, rooms = [0, 1, 2].map(() => loadAlone(Game));
  for (const [i, room] of rooms.entries()) {
    await room.run(({ state }) => {
      const player = state.player = { ...NEW_PLAYER };
      player.hand.push(i);
      player.stats.wins++;
    });
    assert.deepEqual(room.state.player, { hand: [i], stats: { wins: 1 } });
  }
  assert.deepEqual(NEW_PLAYER, { hand: [], stats: { wins: 0 } });
  assert.match(rooms[1].warnings.join(), /state\.player is or contains an object that an earlier function added .* undone/);
});

test("a copy, an initial state and a migration lack the writes of a constant's first use", async () => {
  for (const use of [
    (EMPTY) => loadAlone(class extends Room { state = { hand: EMPTY }; }),
    (EMPTY) => loadAlone(class extends Room { migrate() { return { hand: EMPTY }; } }, { saved: Buffer.from("old") }),
    async (EMPTY) => {
      const room = loadAlone(Game);
      await room.run(({ state }) => void (state.hand = copy(EMPTY)));
      return room;
    },
  ]) {
    const EMPTY = [];
    await loadAlone(Game).run(({ state }) => (state.hand = EMPTY, state.hand.push("ace")));
    assert.deepEqual((await use(EMPTY)).state.hand, []);
  }
});

test("a long constant that was replaced in the state is still protected", async () => {
  for (const isPutBack of [false, true]) {
    const newDeck = () => Array.from({ length: 52 }, (_, i) => i), DECK = newDeck();
    for (let i = 0; i < 3; i++) {
      const room = loadAlone(Game);
      await room.run(({ state }) => {
        const deck = state.deck = DECK;
        state.top = deck.pop();
        state.deck = [];
        state.next = deck.pop();
        if (isPutBack) state.rest = deck;
      });
      assert.deepEqual([room.state.top, room.state.next, room.state.rest?.length], [51, 50, isPutBack ? 50 : undefined]);
    }
    assert.deepEqual(DECK, newDeck());
  }
});

test("the key __proto__ is harmless in a function that adds thousands of objects", async () => {
  const CELLS = Array.from({ length: 2000 }, () => ({})), room = loadAlone(Game), before = describeBuiltins();
  await assert.rejects(room.run(({ state }) => (state.cells = CELLS, state.cells.at(-1)["__proto__"].life = 1)), /went to the built-in/);
  await assert.rejects(room.run(({ state }) => void (state.cells = CELLS, state.cells.at(-1)["__proto__"] = { life: 1 })), /state\.cells\[1999\]/);
  assert.deepEqual([CELLS.at(-1).life, describeBuiltins()], [undefined, before]);
});

test("a library that a function loads may add getters to a built-in prototype", async (t) => {
  t.after(() => delete String.prototype.shout);
  const room = loadAlone(Game), load = () => String.prototype.__defineGetter__("shout", function () { return `${this}!`; });
  assert.deepEqual(await room.run(async () => (await load(), "hi".shout)), { value: "hi!" });
  assert.deepEqual(await room.run(() => "again".shout), { value: "again!" });
});

test("an object that stays in one room and changes through a variable keeps its changes, and a copy never changes it", async () => {
  const room = loadAlone(Game), other = loadAlone(Game), world = { bodies: [{ x: 0 }, { x: 0 }] };
  for (let i = 0; i < 6; i++) await room.run(({ state }) => void (state.bodies = world.bodies, world.bodies[i % 2].x++));
  assert.deepEqual([room.state.bodies, room.warnings], [[{ x: 3 }, { x: 3 }], []]);

  const copies = [await room.run(() => copy(world.bodies)), await other.run(() => copy(world.bodies))];
  assert.deepEqual([copies[0].value, copies[1].value, world.bodies], [[{ x: 3 }, { x: 3 }], [{ x: 0 }, { x: 0 }], [{ x: 3 }, { x: 3 }]]);
});

test("a constant that is changed through the state carries nothing to the next user of the same room", async () => {
  const NEW_PLAYER = { hand: [] }, room = loadAlone(Game);
  for (const user of ["ann", "bob"]) await room.run(({ state }) => (state[user] = { ...NEW_PLAYER }, state[user].hand.push(user)));
  assert.deepEqual([room.state.ann, room.state.bob], [{ hand: ["ann"] }, { hand: ["bob"] }]);
});

test("a room's writes to a constant are undone even if other code has changed it since, or the function has failed", async () => {
  const NEW_PLAYER = { bag: [] }, DECK = Array.from({ length: 52 }, (_, i) => i), [first, second] = [loadAlone(Game), loadAlone(Game)];
  await first.run(({ state }) => (state.player = { ...NEW_PLAYER }, state.player.bag.push("secret")));
  await second.run(({ state }) => void (NEW_PLAYER.bag.unshift("map"), state.player = { ...NEW_PLAYER }));
  await first.run(({ state }) => (state.deck = DECK, state.deck.pop(), state.deck = state.deck.filter(Boolean), refuse("no")));
  assert.deepEqual([second.state.player.bag.includes("secret"), DECK.length], [false, 52]);
});

test("a late write to a constant is undone although another room has used the constant meanwhile", async () => {
  const EMPTY = [], room = loadAlone(Game, { functionTimeout: 1 }), [write, end] = [gate(), gate()];
  let error;
  room.run(async ({ state }) => (state.bag = EMPTY, await write, EMPTY.push("late"), await end)).catch((thrown) => error = thrown);
  await until(() => error);
  write.open();
  await until(() => EMPTY.length);
  await loadAlone(Game).run(({ state }) => void (state.bag = EMPTY));
  end.open();
  await until(() => !EMPTY.length);
});

test("a write through a variable fails both rooms that await with one constant", async () => {
  const NEW_PLAYER = { bag: [] }, [first, second] = [loadAlone(Game), loadAlone(Game)], written = gate();
  const outcomes = await Promise.allSettled([
    first.run(async ({ state }) => (state.player = { ...NEW_PLAYER }, state.player.name = "ann", await written)),
    second.run(async ({ state }) => {
      const player = state.player = { ...NEW_PLAYER };
      await null;
      player.bag.push("secret");
      written.open();
    }),
  ]);
  assert.deepEqual([outcomes.map(({ status }) => status), first.state.player, NEW_PLAYER], [["rejected", "rejected"], undefined, { bag: [] }]);
});

test("a part of the state can be frozen, as a game's own Immer does with its results", async () => {
  const room = loadAlone(Game);
  await room.run((object) => {
    object.state.list[0].id = 2;
    object.state = produce(object.state, (draft) => void draft.units.orc.life--);
    const { list } = object.state;
    assert.deepEqual([Object.isFrozen(list), Object.isFrozen(list[0]), list.map(({ id }) => id)], [true, true, [2]]);
    for (const write of [() => list.push(1), () => list[0].id = 3, () => delete list[0].id]) assert.throws(write, TypeError);
  });
  assert.deepEqual(room.state, { list: [{ id: 2 }], units: { orc: { life: 9 } } });
});

test("a constant that a function has changed and then frozen carries nothing into another room", async () => {
  for (const end of [() => {}, () => refuse("no")]) {
    const EMPTY = { cards: [] }, other = loadAlone(Game);
    await loadAlone(Game).run(({ state }) => (state.hand = EMPTY, state.hand.cards.push("secret"), Object.freeze(state.hand.cards), end()));
    await other.run(({ state }) => void Object.assign(state, { hand: { ...EMPTY }, copied: copy(EMPTY) }));
    assert.deepEqual([other.state.hand, other.state.copied], [{ cards: [] }, { cards: [] }]);
  }
});

test("a function that settles after its timeout leaves a room's own object alone", async () => {
  const room = loadAlone(Game, { functionTimeout: 1 }), list = [], late = gate();
  let error;
  room.run(({ state }) => (state.own = list, late)).catch((thrown) => error = thrown);
  await until(() => error);
  await room.run(({ state }) => void (state.own = list, list.push(1)));
  late.open();
  await until(() => true);
  assert.deepEqual(list, [1]);
});

test("a default that two users of a room change through a variable gets a warning", async () => {
  const DEFAULT = { items: [] }, room = loadAlone(Game);
  for (const user of ["ann", "bob"]) await room.run(({ state }) => void (state[user] = { ...DEFAULT }).items.push(user));
  assert.match(room.warnings.join(), /state\.bob was assigned a shared object that has changed/);
});
