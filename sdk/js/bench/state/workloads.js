// The rooms that the benchmark changes.

/**
 * @template [State=any]
 * @typedef {object} Workload
 * @property {() => State} state
 * @property {(state: State, i: number) => void} change gets the number of earlier changes
 * @property {(state: State, room: { user: string }) => unknown} [view]
 */

/** @template State @param {Workload<State>} definition @returns {Workload} */
const workload = (definition) => definition;

/** @template T @param {number} length @param {(i: number) => T} make */
const listOf = (length, make) => Array.from({ length }, (_, i) => make(i));

/** Takes about 100 bytes as JSON. @param {number} id */
const item = (id) => ({ id, hits: 0, text: "x".repeat(70) });
const items = (/** @type {number} */ length) => () => ({ count: 0, items: listOf(length, item) });
const counter = (/** @type {{ count: number }} */ { count }) => ({ count });
const ITEMS = 10_000;
/** Spreads the changes over a list. @param {number} i @param {number} length */
const pick = (i, length) => i * 7919 % length;

export const move = workload({
  state: () => ({ moves: 0, last: { x: 0, y: 0 }, board: listOf(7, () => listOf(6, () => 0)), players: listOf(2, (seat) => ({ seat, score: 0 })) }),
  change(state, i) {
    const x = i % 7, y = i % 6;
    state.board[x][y] = i;
    state.last = { x, y };
    state.players[state.moves++ % 2].score++;
  },
});

export const sort = workload({
  state: () => ({ scores: listOf(1000, (i) => ({ user: `user${i}`, score: 1000 - i })) }),
  change({ scores }, i) {
    scores[pick(i, 1000)].score += 100;
    scores.sort((a, b) => b.score - a.score);
  },
});

export const grid = workload({
  state: () => ({ map: listOf(0, () => [{ terrain: "", height: 0 }]) }),
  change(state, i) {
    state.map = listOf(100, () => listOf(100, () => ({ terrain: "grass", height: 0 })));
    for (const row of state.map) for (const cell of row) cell.height = i;
  },
});

export const append = workload({
  state: () => ({ log: [{ turn: 0 }] }),
  change(state) {
    state.log = [];
    for (let turn = 0; turn < 3000; turn++) state.log = [...state.log, { turn }];
  },
});

export const pushShift = workload({
  state: items(ITEMS),
  view: (state) => ({ last: state.items.slice(-50) }),
  change(state, i) {
    state.items.push(item(ITEMS + i));
    state.items.shift();
  },
});

export const filter = workload({
  state: items(ITEMS),
  view: counter,
  change(state, i) {
    const { id } = state.items[pick(i, ITEMS)];
    state.items.push(item(ITEMS + i));
    state.items = state.items.filter((each) => each.id !== id);
    state.count++;
  },
});

export const map = workload({
  state: items(ITEMS),
  view: counter,
  change(state, i) {
    const id = pick(i, ITEMS);
    state.items = state.items.map((each) => each.id === id ? { id, hits: i, text: each.text } : each);
    state.count++;
  },
});

export const scan = workload({
  state: items(ITEMS),
  view: counter,
  change(state) {
    let sum = 0;
    for (const each of state.items) sum += each.hits;
    state.count += 1 + sum;
  },
});

export const alias = workload({
  state: () => ({ count: 0, items: listOf(ITEMS, item), last: item(0) }),
  view: counter,
  change(state, i) {
    state.last = item(ITEMS + i);
    state.items[ITEMS - 1] = state.last;
    state.count++;
  },
});

export const large = workload({
  state: items(100_000),
  view: counter,
  change(state, i) {
    state.items[pick(i, 100_000)].hits++;
    state.count++;
  },
});

export const shooter = workload({
  state: () => ({ ships: listOf(100, (id) => ({ id, x: 0, y: id })), bullets: listOf(400, (id) => ({ id, x: 0, y: 0 })) }),
  change({ ships, bullets }, i) {
    for (const ship of ships) ship.x = i;
    for (const bullet of bullets) bullet.x++;
    bullets.splice(0, 20);
    for (const { y } of ships.slice(0, 20)) bullets.push({ id: i, x: 0, y });
  },
});

export const world = workload({
  state: () => ({ mobs: listOf(2000, (id) => ({ id, x: 0, y: id, health: 100, bag: { gold: id, items: ["sword", "key"] } })) }),
  change({ mobs }, i) {
    for (const mob of mobs) {
      mob.x = i + 1;
      mob.y += 0.25;
    }
  },
});

export const match = workload({
  state: () => ({ tick: 0, players: listOf(4, (id) => ({ id, x: 0, y: id, score: 0 })), coins: listOf(30, (id) => ({ id, x: id, y: id })) }),
  view: (state) => state,
  change(state, i) {
    for (const player of state.players) player.x = i % 100;
    state.tick++;
  },
});

/** Each of 50 players sees the 21 × 21 tiles around them. @param {(x: number, y: number) => unknown} tile */
const fog = (tile) => workload({
  state: () => ({ map: listOf(100, (y) => listOf(100, (x) => tile(x, y))), players: listOf(50, (id) => ({ id, x: 0, y: id })) }),
  view({ map, players }, { user }) {
    const me = players[Number(user)];
    return { me, tiles: map.slice(me.y, me.y + 21).map((row) => row.slice(me.x, me.x + 21)) };
  },
  change({ players }, i) {
    for (const player of players) player.x = (i + player.id >> 3) % 79;
  },
});
export const fogOfNumbers = fog((x, y) => x * y % 7), fogOfObjects = fog((x, y) => ({ terrain: x * y % 7, height: x }));

/** Returns a small room whose objects have shapes of their own. @param {number} shape */
export const shaped = (shape) => workload({
  state: () => ({ list: [{ [`a${shape}`]: 1, b: 2 }], [`c${shape}`]: 0 }),
  view: (state) => state,
  change: (state, i) => void (state.list[0].b = i),
});
