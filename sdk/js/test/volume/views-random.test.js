// Patches of views under random changes. These tests need no node.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Room } from "../../rooms/server/rooms.js";
import { seeded } from "../typed.js";
import { listOf, open, usersOf, viaJSON } from "../views.js";

for (const seed of [1, 2, 3, 4]) {
  test(`every client's patched view equals its computed view, seed ${seed}`, async () => {
    const random = seeded(seed), below = (limit) => Math.floor(random() * limit), pick = (list) => list[below(list.length)];
    const newItem = () => ({ owner: below(3), hits: below(3), text: pick(["", 'é"\n', "x".repeat(2000)]), tags: listOf(pick([0, 2, 20]), () => below(3)) });
    const changes = [
      (list) => list.push(newItem()), (list) => list.unshift(newItem()), (list) => list.shift(), (list) => list.splice(below(list.length), 1),
      (list) => list.push(...list.splice(below(list.length), 2)), (list) => list.reverse(), (list) => list.forEach((item) => item.tags = item.tags.map((tag) => tag + 1)),
      (list) => [3, 9, 15].forEach((at) => list.splice(at, 1)), (list) => [2, 8, 14].forEach((at) => list.splice(at, 0, newItem())),
      (list) => list.length && pick(list).hits++, (list) => list.length && pick(list).tags.push(9), (list) => list.length && delete pick(list).text,
      (_, state) => state.teams.reverse(), (_, state) => state.round++, (_, state) => state.layout = below(layouts.length),
    ];
    const layouts = [
      (state) => state,
      ({ teams }, seat) => teams[seat() % 3],
      ({ teams }, seat) => ({ own: teams[seat() % 3], next: teams[(seat() + 1) % 3], absent: undefined }),
      ({ teams, round }, seat) => ({ own: teams[(seat() + round) % 3], next: seat() % 2 ? teams[0] : null, all: [{ teams }] }),
      ({ teams }, seat) => Object.freeze({ own: teams[0].filter(({ owner }) => owner === seat() % 3), next: teams[1], seat: seat() }),
      ({ teams }, seat) => ({ own: teams[1].map((item) => ({ ...item, isOwn: item.owner === seat() })), next: [...teams[2]] }),
    ];
    const show = (state, seat) => layouts[state.layout](state, seat), seatOf = (user) => Number(user.slice(4));
    const room = open(class extends Room {
      state = { layout: 2, round: 0, teams: listOf(3, () => listOf(20, newItem)) };
      view() { return show(this.state, () => seatOf(this.user)); }
    });

    await room.join(...usersOf(6));
    for (let step = 0; step < 200; step++) {
      if (step % 40 === 39) await room.join(`user${below(9)}`);
      await room.change(({ state }) => listOf(1 + below(3)).forEach(() => pick(changes)(pick(state.teams), state)));
      for (const { user, view } of room.sessions) assert.deepEqual(view, viaJSON(show(room.state, () => seatOf(user))), `${user} at step ${step}`);
    }
    assert.deepEqual(room.errors, []);
  });
}
