// A game that keeps an entity from a function whose objects the state only copies, in fake time.

import assert from "node:assert/strict";
import { test } from "node:test";
import { RealtimeRoom, call } from "../../rooms/server/rooms.js";
import { World, pass } from "../realtime.js";

class Pitch extends RealtimeRoom {
  state = { ball: { x: 0 }, ships: {}, rocks: [] };
  view() { return this.state; }
  spawn = call(() => {});
}

async function play(t, Class) {
  const world = new World(t, Class), ann = await world.join("ann");
  void ann.spawn();
  await pass(1000);
  return world;
}

const CARELESS = {
  "the constructor": [/state\.ball\.x/, class extends Pitch {
    #ball = this.state.ball;
    tick() { this.#ball.x++; }
  }],
  "join": [/state\.ships\.ann\.at\.x/, class extends Pitch {
    #ships = [];
    join() { this.#ships.push(this.state.ships[this.user] = { fuel: 0, at: { x: 0 } }); }
    tick() {
      for (const ship of this.#ships) ship.at.x++;
      for (const ship of Object.values(this.state.ships)) ship.fuel++;
    }
  }],
  "a call": [/state\.rocks\[0\]\.x/, class extends Pitch {
    #rock;
    spawn = call(() => {
      this.state.rocks.push({ x: 0 });
      this.#rock = this.state.rocks.at(-1);
    });
    tick() { if (this.#rock) this.#rock.x++; }
  }],
  "a tick, after a call has added it": [/state\.rocks\[0\]\.x/, class extends Pitch {
    #rock;
    spawn = call(() => void this.state.rocks.push(this.#rock));
    tick() { (this.#rock ??= { x: 0 }).x++; }
  }],
};

for (const [place, [path, Class]] of Object.entries(CARELESS)) {
  // A write that a real-time room loses, because the game has kept an object that is not in the state, is reported.
  test(`a lost write to an entity from ${place} is reported once, with its path and the fix`, async (t) => {
    const { errors } = await play(t, Class);
    assert.equal(errors.length, 1);
    assert.match(errors[0].message, path);
    assert.match(errors[0].message, /in tick/);
  });
}

test("a write in tick to an entity that join has found in the state fails", async (t) => {
  const { errors } = await play(t, class extends Pitch {
    #ball;
    join() { this.#ball = this.state.ball; }
    tick() { if (this.#ball) this.#ball.x++; }
  });
  assert.match(errors[0].message, /state\.ball was kept from an earlier function/);
});

test("a lost write is found among thousands of objects", async (t) => {
  const world = await play(t, class extends Pitch {
    state = { tiles: Array.from({ length: 2000 }, () => ({ x: 0 })), ball: { x: 0 } };
    #ball = this.state.ball;
    tick() { this.#ball.x++; }
  });
  await pass(15_000);
  assert.match(world.errors.join(), /state\.ball\.x/);
});

test("a lost write is found while calls add more objects than a tick checks", async (t) => {
  const world = new World(t, class extends Pitch {
    #ball = this.state.ball;
    spawn = call(() => void (this.state.rocks = Array.from({ length: 100 }, () => ({ x: 0 }))));
    tick() { if (this.state.rocks.length) this.#ball.x++; }
  });
  const ann = await world.join("ann");
  for (let i = 0; i < 30; i++) {
    void ann.spawn();
    await pass(100);
  }
  assert.match(world.errors.join(), /state\.ball\.x/);
});

test("a lost write that lasts for only two ticks is reported, whenever it happens", async (t) => {
  for (let hitAt = 5; hitAt < 10; hitAt++) {
    const { errors } = await play(t, class extends Pitch {
      #ball = this.state.ball;
      #ticks = 0;
      tick() { this.#ball.x = Number([hitAt, hitAt + 1].includes(this.#ticks++)); }
    });
    assert.match(errors.join(), /state\.ball\.x/, `in tick ${hitAt}`);
  }
});

test("objects of the game's own whose changes reach the state, or whose copies have left it, are not reported", async (t) => {
  const world = await play(t, class extends Pitch {
    #ball = this.state.ball;
    #position = { x: 0 };
    #rock = { x: 0 };
    #rules = { level: 0 };
    join() {
      this.state.ships.ann = { at: this.#position };
      this.state.rocks.push(this.#rock);
      this.state.rules = this.#rules;
    }
    spawn = call(() => {
      this.#rules.level++;
      this.state.rules = this.#rules;
    });
    tick() {
      this.state.ball = this.#ball;
      this.state.ships.ann.at = { ...this.#position }; // one tick behind
      this.state.rocks = [];
      for (const each of [this.#ball, this.#position, this.#rock]) each.x++;
    }
  });
  assert.deepEqual([world.errors, world.state.rules, world.state.ball.x - world.state.ships.ann.at.x], [[], { level: 1 }, 1]);
});
