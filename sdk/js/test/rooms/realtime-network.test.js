// Real-time rooms and `smooth` over a simulated network, in fake time.

import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { networkOf, smooth } from "../../rooms/page/play.js";
import { RealtimeRoom, call, event, input, kick, refuse } from "../../rooms/server/rooms.js";
import { Writer } from "../../rooms/shared/realtime/bytes.js";
import { DeltaCodec } from "../../rooms/shared/realtime/delta.js";
import { writePacketHeader } from "../../rooms/shared/realtime/protocol.js";
import { until } from "../clock.js";
import { World, pass, render } from "../realtime.js";

const walk = (player, speed) => void (player.x += speed);

class Field extends RealtimeRoom {
  state = { ticks: 0, ball: { x: 0, aim: 3 }, players: {}, said: [], shots: [] };
  join() { this.state.players[this.user] = { x: 0 }; }
  view() { return this.state; }
  tick() {
    const { ball, shots } = this.state;
    this.state.ticks++;
    ball.x += 10;
    ball.aim = ball.aim === 3 ? -3 : 3;
    for (const shot of shots) shot.x += 10;
  }
  walk = input(z.number().max(10), (speed) => walk(this.state.players[this.user], speed));
  say = input(z.number(), (number) => void this.state.said.push(number));
  edit = call(z.any(), (changes) => void Object.assign(this.state, changes));
}

const smoothed = (room, user) => smooth(room, { interpolate: ["x"], angles: ["aim"], own: (view) => view.players[user], predict: { walk } });
const stepsOf = (values) => values.slice(1).map((value, i) => value - values[i]);
const upTo = (count) => Array.from({ length: count }, (_, i) => i + 1);

function packet(stream, first, values) {
  const writer = new Writer();
  writePacketHeader(writer, { stream, frame: 0, first, hasBase: false });
  values.forEach((value, i) => new DeltaCodec().encode(writer, values[i - 1], value));
  return writer.bytes;
}

// Each input takes effect once and in order, despite packet loss.
test("inputs survive loss and reordering, and ticks hurry no commit", async (t) => {
  const world = new World(t, Field, { loss: 0.3, jitter: 80 }), ann = await world.join("ann"), commits = world.hurriedCommits;
  for (const number of upTo(100)) {
    ann.say(number);
    await pass(70);
  }
  await until(() => ann.state.said.length === 100);
  assert.deepEqual([ann.state.said, world.hurriedCommits, world.errors], [upTo(100), commits, []]);
});

test("a client that sends an input on every mouse move sends its last value once per tick", async (t) => {
  const world = new World(t, Field), ann = await world.join("ann");
  for (const number of upTo(250)) {
    ann.say(number);
    await pass(4);
  }
  await pass(200);
  assert.equal(world.state.said.at(-1), 250);
  assert.ok(world.state.said.length >= 19 && world.state.said.length <= 23, String(world.state.said.length));
});

// Sending inputs faster, or from more tabs, does not move a player faster.
test("a cheater gets one input per tick, and a flood ends only that session", async (t) => {
  const world = new World(t, Field), tabs = [await world.join("eve"), await world.join("eve")], ann = await world.join("ann");
  const frame = smoothed(ann, "ann"), start = world.state.ticks;
  let first = 1;
  const cheat = setInterval(() => {
    for (const { client } of world.sessions.slice(0, 2)) client.send(packet(1, first, Array(10).fill({ walk: 10 })), { unreliable: true });
    first += 10;
  }, 25);
  await render(frame, 4000, () => ({ walk: 10 }));
  clearInterval(cheat);
  const { players, ticks } = world.state;
  assert.ok(players.eve.x <= 10 * (ticks - start + 5) && players.eve.x > 700 && players.ann.x > 700, JSON.stringify(players));

  for (let i = 0; i < 600; i++) world.sessions[0].client.send(packet(1, 1, []));
  world.sessions[1].client.send(Uint8Array.of(2, 1, 0, 2, 9));
  await pass(200);
  assert.deepEqual([...tabs.map(({ error }) => error.code), ann.status, world.errors], ["too-many-inputs", "invalid-message", "connected", []]);
});

test("a client that receives nothing gets few frames, and then skips ahead", async (t) => {
  const world = new World(t, Field), ann = await world.join("ann"), [session] = world.sessions, seen = [];
  session.isDeaf = true;
  await pass(30_000);
  assert.ok(session.sent.length < 70, `${session.sent.length} frames in 600 ticks`);

  ann.subscribe(() => seen.push(ann.state.ticks));
  session.isDeaf = false;
  await pass(2000);
  assert.ok(seen[0] >= 600 && seen.length > 15 && world.state.ticks - ann.state.ticks <= 1, String(seen));
});

test("oversized frames are sent one at a time", async (t) => {
  class Noise extends Field {
    view() { return { ticks: this.state.ticks, text: String(this.state.ticks).repeat(40_000) }; }
  }
  const world = new World(t, Noise, { delay: 200, loss: 1 }), ann = await world.join("ann");
  await pass(4000);
  const frames = world.sessions[0].sent;
  assert.ok(frames.length >= 8 && frames.length <= 13 && frames.every(({ isReliable }) => isReliable), String(frames.length));
  assert.ok(world.state.ticks - ann.state.ticks <= 14 && ann.state.text === String(ann.state.ticks).repeat(40_000));
});

test("a call resolves with its effect in the view, even if every datagram is lost", async (t) => {
  const world = new World(t, Field, { loss: 1 }), ann = await world.join("ann");
  let said;
  void ann.edit({ said: ["hi"] }).then(() => said = ann.state.said);
  await until(() => said);
  assert.deepEqual(said, ["hi"]);
});

test("other entities move evenly despite loss and jitter, and angles turn the shorter way", async (t) => {
  const world = new World(t, Field, { loss: 0.05, jitter: 15 }), frame = smoothed(await world.join("ann"), "ann");
  await render(frame, 2000);
  const drawn = await render(frame, 5000), steps = stepsOf(drawn.map(({ ball }) => ball.x));
  assert.ok(steps.filter((step) => Math.abs(step - 3.2) > 0.8).length < 5, steps.map(Math.round).join());
  assert.ok(drawn.every(({ ball }) => Math.abs(ball.aim) >= 3));
});

test("the own entity responds immediately, and moves evenly ahead of the room", async (t) => {
  const world = new World(t, Field, { delay: 100, loss: 0.05 }), frame = smoothed(await world.join("ann"), "ann");
  await render(frame, 500);
  const early = await render(frame, 100, () => ({ walk: 10 }));
  assert.deepEqual([early.at(-1).players.ann.x > 0, world.state.players.ann.x], [true, 0]);

  const steps = stepsOf((await render(frame, 4000, () => ({ walk: 10 }))).map(({ players }) => players.ann.x));
  assert.ok(steps.every((step) => step > 2 && step < 4.5), steps.map(Math.round).join(""));
  const last = (await render(frame, 1000)).at(-1);
  assert.equal(last.players.ann.x, world.state.players.ann.x);
});

test("a small correction fades in, and a teleport shows without a glide", async (t) => {
  const world = new World(t, Field), ann = await world.join("ann"), frame = smoothed(ann, "ann");
  await render(frame, 500, () => ({ walk: 10 }));
  await render(frame, 500);
  const { x } = world.state.players.ann;
  void ann.edit({ players: { ann: { x: x + 30 } } });
  const corrected = (await render(frame, 1000)).map(({ players }) => players.ann.x);
  assert.ok(Math.max(...stepsOf(corrected)) < 8 && corrected.at(-1) === x + 30, corrected.join());

  void ann.edit({ players: { ann: { x: 9000 } }, ball: { x: 9000, aim: 3 } });
  const drawn = await render(frame, 1000), places = drawn.flatMap(({ players, ball }) => [players.ann.x, ball.x]);
  assert.ok(places.every((place) => place < 1000 || place >= 9000) && places.at(-1) > 9000 && places.at(-2) === 9000);
});

test("an own entity with many moving parts still teleports without a glide", async (t) => {
  const fly = (player, speed) => [player, ...player.shots].forEach((part) => walk(part, speed));
  class Shooter extends Field {
    join() { this.state.players[this.user] = { x: 0, shots: upTo(9).map((id) => ({ id, x: 0 })) }; }
    walk = input(z.number(), (speed) => fly(this.state.players[this.user], speed));
  }
  const world = new World(t, Shooter), ann = await world.join("ann");
  const frame = smooth(ann, { interpolate: ["x"], own: (view) => view.players.ann, predict: { walk: fly } });
  await render(frame, 500, () => ({ walk: 10 }));
  await render(frame, 500);
  const { x, shots } = world.state.players.ann;
  void ann.edit({ players: { ann: { x: x + 300, shots } } });
  const places = (await render(frame, 1000)).map(({ players }) => players.ann.x - x);
  assert.deepEqual([...new Set(places)], [0, 300]);
});

test("an own entity that wraps around the world is never drawn in between, even on its first step or at a corner", async (t) => {
  const fly = (ship) => Object.assign(ship, { x: (ship.x + 990) % 1000, y: (ship.y + 990) % 1000 });
  for (const start of [{ x: 0, y: 0 }, { x: 100, y: 110 }]) {
    class Torus extends Field {
      join() { this.state.players.ann = { ...start }; }
      walk = input(() => void fly(this.state.players.ann));
    }
    const ann = await new World(t, Torus).join("ann"), frame = smooth(ann, { interpolate: ["x", "y"], own: (view) => view.players.ann, predict: { walk: fly } });
    const places = (await render(frame, 1000, () => ({ walk: true }))).flatMap(({ players }) => Object.values(players.ann));
    assert.ok(places.every((place) => place <= 110 || place >= 790) && places.at(-1) > 790, places.join());
  }
});

const CAR = { x: 500, wheels: 4 }, HERO = { x: 480, legs: 2 };
const bodies = { "a record": { 0: CAR, 1: HERO }, "a list": [CAR, HERO], "a list with IDs": [{ ...CAR, id: "car" }, { ...HERO, id: "hero" }] };
for (const [name, both] of Object.entries(bodies)) {
  test(`when the player gets another entity of ${name}, each is drawn as itself and in its place`, async (t) => {
    class Street extends Field {
      join() { Object.assign(this.state, { bodies: structuredClone(both), own: 0 }); }
      walk = input(z.number(), (speed) => walk(this.state.bodies[this.state.own], speed));
    }
    const ann = await new World(t, Street).join("ann");
    const frame = smooth(ann, { interpolate: ["x"], own: (view) => view.bodies[view.own], predict: { walk } });
    await render(frame, 500, () => ({ walk: 10 }));
    const parked = (await render(frame, 1000)).at(-1).bodies;
    void ann.edit({ own: 1 });
    for (const view of await render(frame, 500)) assert.deepEqual(view.bodies, parked);
    assert.ok((await render(frame, 100, () => ({ walk: 10 }))).at(-1).bodies[1].x > HERO.x);
  });
}

test("the own entity stays predicted while a list without IDs shrinks", async (t) => {
  class Queue extends Field {
    join() { this.state.players = [{ name: "bob", x: 0 }, { name: "ann", x: 0 }]; }
    walk = input(z.number(), (speed) => walk(this.state.players.at(-1), speed));
    tick() { if (++this.state.ticks === 20) this.state.players.shift(); }
  }
  const own = (view) => view.players.at(-1), frame = smooth(await new World(t, Queue).join("ann"), { interpolate: ["x"], own, predict: { walk } });
  const steps = stepsOf((await render(frame, 2000, () => ({ walk: 10 }))).map((view) => own(view).x)).slice(5);
  assert.ok(steps.every((step) => step > 2 && step < 4.5), steps.map(Math.round).join());
});

test("a user's tabs take turns, so that an idle one leaves inputs for the other", async (t) => {
  const world = new World(t, Field), idle = smooth(await world.join("ann")), active = smooth(await world.join("ann"));
  await Promise.all([render(idle, 5000, () => ({ walk: 0 })), render(active, 5000, () => ({ walk: 1 }))]);
  const { x } = world.state.players.ann;
  assert.ok(x >= 45 && x <= 55, `${x} inputs in 100 ticks`);
});

test("entities in a list are followed by ID while others spawn and vanish", async (t) => {
  class Guns extends Field {
    tick() {
      super.tick();
      const { ticks, shots } = this.state;
      if (ticks % 3 === 0) shots.push({ id: ticks, x: 1000 * ticks });
      if (shots.length > 4) shots.shift();
    }
  }
  const world = new World(t, Guns), drawn = await render(smoothed(await world.join("ann"), "ann"), 3000), shots = drawn.flatMap((view) => view.shots);
  assert.ok(shots.every(({ id, x }) => x >= 1000 * id && x <= 1000 * id + 130));
  assert.ok(shots.filter(({ x }) => x % 10).length > shots.length / 2);
});

test("a tab that was hidden resumes in the present, without a burst of inputs", async (t) => {
  const world = new World(t, Field), frame = smoothed(await world.join("ann"), "ann");
  await render(frame, 1000, () => ({ walk: 10 }));
  await pass(60_000);
  const { x } = world.state.players.ann, [first] = await render(frame, 20, () => ({ walk: 10 }));
  assert.ok(world.state.ball.x - first.ball.x <= 40);
  await render(frame, 1000);
  assert.equal(world.state.players.ann.x, x + 10);
});

// A move loses no input and repeats none.
test("the own entity keeps moving through a deploy, and the room catches up", async (t) => {
  const world = new World(t, Field), frame = smoothed(await world.join("ann"), "ann");
  const playing = render(frame, 4000, () => ({ walk: 10 }));
  await pass(1010);
  await world.replaceBackend(world.save(), 400);
  const steps = stepsOf((await playing).map(({ players }) => players.ann.x)).slice(5);
  assert.ok(steps.every((step) => step > 2 && step < 4.5), steps.map(Math.round).join(""));
  const last = (await render(frame, 500)).at(-1);
  assert.deepEqual([last.players.ann.x, world.errors], [world.state.players.ann.x, []]);
  assert.ok(world.state.ball.x - last.ball.x <= 40);
});

test("after a crash, the picture and the inputs continue from the checkpoint", async (t) => {
  const world = new World(t, Field), frame = smoothed(await world.join("ann"), "ann"), held = () => ({ walk: 10 });
  await render(frame, 1000, held);
  const checkpoint = world.save();
  await render(frame, 900, held);
  await Promise.all([world.replaceBackend(checkpoint, 3000), render(frame, 4000, held)]);
  const steps = stepsOf((await render(frame, 3000, held)).slice(-60).map(({ ball }) => ball.x)), last = (await render(frame, 1000)).at(-1);
  assert.ok(steps.every((step) => step > 2 && step < 4.5), steps.map(Math.round).join(""));
  assert.deepEqual([last.players.ann.x, world.errors], [world.state.players.ann.x, []]);
  assert.ok(last.players.ann.x > 900);
});

for (const [second, expected] of [["webtransport", "webtransport"], ["websocket", "websocket"], [undefined, "websocket"]]) {
  test(`a client plays on its WebSocket until it has tried WebTransport, and gets ${second ?? "no answer"}`, async (t) => {
    let joins = 0;
    class Counted extends Field {
      join() { joins++; }
    }
    const world = new World(t, Counted), ann = await world.join("ann", ["websocket", second]);
    for (const number of upTo(20)) {
      ann.say(number);
      await pass(60);
    }
    await pass(300);
    assert.deepEqual([networkOf(ann).transport, world.sessions.length, joins, ann.state.said], [expected, 1, 1, upTo(20)]);
  });
}

test("a tick that overruns its interval is logged with its duration, once in a while", async (t) => {
  const real = performance.now.bind(performance);
  let spent = 0;
  t.mock.method(performance, "now", () => real() + spent);
  class Slow extends Field {
    tick() { spent += ++this.state.ticks > 10 ? 80 : 49; }
  }
  const world = new World(t, Slow);
  await world.join("ann");
  await until(() => world.state.ticks === 10);
  assert.deepEqual(world.warnings, []);
  await until(() => world.state.ticks === 30);
  assert.deepEqual(world.warnings, ['trunkline: test.tick in room "test" took 80 ms with its inputs and views, which exceeds its interval of 50 ms']);
});

test("no event is lost, repeated or reordered in an upgrade from a slower WebSocket", async (t) => {
  class Noisy extends Field {
    ticked = event();
    tick() { this.ticked.send(++this.state.ticks); }
  }
  const world = new World(t, Noisy, { delay: 60 }), ann = await world.join("ann", ["websocket", "webtransport"]), ticks = [];
  world.sessions[0].lag = 200;
  ann.on("ticked", (tick) => ticks.push(tick));
  await pass(2000);
  assert.deepEqual([networkOf(ann).transport, world.sessions.length, ticks.length > 35, new Set(stepsOf(ticks))], ["webtransport", 1, true, new Set([1])]);
});

test("an event arrives if its room is deleted during an upgrade", async (t) => {
  class Final extends Field {
    over = event();
    win = call(() => (this.over.send(), this.delete()));
  }
  const world = new World(t, Final), ann = await world.join("ann", ["websocket", "webtransport"]), over = t.mock.fn();
  world.room.setAlarm = world.room.delete = () => {};
  world.sessions[0].lag = 400;
  ann.on("over", over);
  await until(() => networkOf(ann).transport === "webtransport");
  void ann.win();
  await pass(1000);
  assert.deepEqual([ann.error?.code, over.mock.callCount()], ["deleted", 1]);
});

test("a move during an upgrade repeats no event", async (t) => {
  class Noisy extends Field {
    ticked = event();
    tick() { this.ticked.send(++this.state.ticks); }
  }
  const world = new World(t, Noisy, { delay: 60 }), ann = await world.join("ann", ["websocket", "webtransport"]), ticks = [];
  ann.on("ticked", (tick) => ticks.push(tick));
  await until(() => networkOf(ann).transport === "webtransport");
  await world.replaceBackend(world.save(), 200);
  await pass(7000);
  assert.deepEqual([ticks.length > 130, ticks.length], [true, new Set(ticks).size]);
});

test("an input runs once after a move, however many tabs its user has", async (t) => {
  const world = new World(t, Field), tabs = [];
  for (let i = 0; i < 7; i++) tabs.push(await world.join("ann"));
  for (const session of world.sessions) session.isDeaf = true;
  for (const [i, tab] of tabs.entries()) tab.say(i + 1);
  await until(() => world.state.said.length === 7);
  await world.replaceBackend(world.save(), 100);
  for (const session of world.sessions) session.isDeaf = false;
  await pass(2000);
  assert.deepEqual(world.state.said.toSorted(), upTo(7));
});

test("the last player's inputs are dropped when that player leaves", async (t) => {
  const world = new World(t, class extends Field { tickEvery = 200; }), ann = await world.join("ann");
  await until(() => world.state.ticks === 2);
  ann.say(1);
  await pass(40);
  await ann.close();
  await pass(1000);
  await world.join("ann");
  await pass(1000);
  assert.deepEqual(world.state.said, []);
});

test("an upgrade does not undo a kick", async (t) => {
  for (const tick of [3, 4, 5, 6, 7, 8, 9]) {
    class Strict extends Field {
      tick() { if (++this.state.ticks === tick) kick("ann", "banned"); }
    }
    const world = new World(t, Strict, { delay: 30 }), joining = world.join("ann", ["websocket", "webtransport"]);
    await until(() => world.state.ticks === 2);
    world.commitTime = 250;
    const ann = await joining;
    await pass(2000);
    assert.deepEqual([ann.error?.code, world.room.data.host.record.online], ["banned", []], `tick ${tick}`);
  }
});

test("an input runs once, however many tabs its user has", async (t) => {
  const world = new World(t, Field), tabs = [];
  for (let i = 0; i < 7; i++) tabs.push(await world.join("ann"));
  for (const [i, tab] of tabs.entries()) tab.say(i + 1);
  await pass(3000);
  assert.deepEqual(world.state.said.toSorted(), upTo(7));
});

test("every player gets the final view of a deleted room", async (t) => {
  class Final extends Field {
    win = call(() => (this.state.winner = this.user, this.delete()));
  }
  const world = new World(t, Final, { loss: 1 }), [ann, bob] = [await world.join("ann"), await world.join("bob")];
  world.room.setAlarm = world.room.delete = () => {};
  void ann.win();
  await until(() => bob.status === "closed");
  assert.equal(bob.state.winner, "ann");
});

test("a refused input makes no other input run more than twice", async (t) => {
  const runs = [];
  class Picky extends Field {
    try = input(() => (runs.push(this.user), this.user === "user5" ? refuse("no") : void this.state.said.push(this.user)));
  }
  const world = new World(t, Picky), rooms = [];
  for (const i of upTo(8)) rooms.push(await world.join(`user${i}`));
  for (const room of rooms) room.try();
  await pass(200);
  assert.deepEqual([runs.map((user) => user.at(-1)).join(""), world.state.said.length], ["123451234678", 7]);
});

test("a view cannot be changed, and an input without a value is held only while it is true", async (t) => {
  class Jumpy extends Field {
    jump = input(() => void this.state.said.push(this.state.ticks));
  }
  const world = new World(t, Jumpy), ann = await world.join("ann"), frame = smoothed(ann, "ann");
  await render(frame, 500, () => ({ jump: false }));
  assert.deepEqual(world.state.said, []);
  await render(frame, 500, () => ({ jump: true }));
  assert.ok(ann.state.said.length > 5);
  assert.throws(() => ann.state.said.reverse(), TypeError);
});
