// Real-time rooms with two physics engines, whose worlds live in WebAssembly memory.

import assert from "node:assert/strict";
import { test } from "node:test";
import RAPIER from "@dimforge/rapier2d-compat";
import initJolt from "jolt-physics";
import { z } from "zod";
import { RealtimeRoom, call, input, refuse } from "../../rooms/server/rooms.js";
import { until } from "../node.js";
import { start } from "../typed.js";

const [Jolt] = await Promise.all([initJolt(), RAPIER.init()]);
/** In meters per second, which is one meter per tick. */
const SPEED = 20;
let rapierWorlds = 0;

class RapierWorld {
  static get used() { return rapierWorlds; }
  #world = new RAPIER.World({ x: 0, y: 0 });

  constructor() { rapierWorlds++; }

  add({ x, y }) {
    const body = this.#world.createRigidBody(RAPIER.RigidBodyDesc.dynamic().setTranslation(x, y).setLinvel(SPEED, 0));
    this.#world.createCollider(RAPIER.ColliderDesc.ball(0.5), body);
    return body;
  }

  remove(body) { this.#world.removeRigidBody(body); }
  xOf(body) { return body.translation().x; }

  step(seconds) {
    this.#world.timestep = seconds;
    this.#world.step();
  }

  free() {
    this.#world.free();
    rapierWorlds--;
  }
}

class JoltWorld {
  /** In whole MiB. A world takes about 20 of the 128 that there are. */
  static get used() { return Math.round((Jolt.JoltInterface.prototype.sGetTotalMemory() - Jolt.JoltInterface.prototype.sGetFreeMemory()) / 2 ** 20); }
  #jolt;
  #bodies;

  constructor() {
    const settings = new Jolt.JoltSettings(), layers = new Jolt.BroadPhaseLayerInterfaceTable(1, 1), pairs = new Jolt.ObjectLayerPairFilterTable(1);
    const layer = new Jolt.BroadPhaseLayer(0);
    layers.MapObjectToBroadPhaseLayer(0, layer);
    settings.mBroadPhaseLayerInterface = layers;
    settings.mObjectLayerPairFilter = pairs;
    settings.mObjectVsBroadPhaseLayerFilter = new Jolt.ObjectVsBroadPhaseLayerFilterTable(layers, 1, pairs, 1);
    this.#jolt = new Jolt.JoltInterface(settings);
    this.#bodies = this.#jolt.GetPhysicsSystem().GetBodyInterface();
    for (const each of [settings, layer]) Jolt.destroy(each);
  }

  add({ x, y }) {
    const position = new Jolt.RVec3(x, y, 0), velocity = new Jolt.Vec3(SPEED, 0, 0);
    const settings = new Jolt.BodyCreationSettings(new Jolt.SphereShape(0.5), position, Jolt.Quat.prototype.sIdentity(), Jolt.EMotionType_Dynamic, 0);
    Object.assign(settings, { mLinearVelocity: velocity, mLinearDamping: 0, mGravityFactor: 0 });
    const body = this.#bodies.CreateBody(settings);
    this.#bodies.AddBody(body.GetID(), Jolt.EActivation_Activate);
    for (const each of [position, velocity, settings]) Jolt.destroy(each);
    return body;
  }

  remove(body) {
    this.#bodies.RemoveBody(body.GetID());
    this.#bodies.DestroyBody(body.GetID());
  }

  xOf(body) { return body.GetPosition().GetX(); }
  step(seconds) { this.#jolt.Step(seconds, 1); }
  free() { Jolt.destroy(this.#jolt); }
}

const pitchWith = (World) => class Pitch extends RealtimeRoom {
  decimals = { x: 1 };
  state = { balls: [{ x: 0, y: 0 }, { x: 0, y: 5 }], bodiesMade: 0, wantsBall: false };
  #world = new World();
  #bodies = new Map();

  tick(elapsed) {
    const { state } = this;
    if (state.wantsBall) state.balls.push({ x: 0, y: 15 });
    state.wantsBall = false;
    for (const ball of state.balls.filter((each) => !this.#bodies.has(each))) {
      this.#bodies.set(ball, this.#world.add(ball));
      state.bodiesMade++;
    }
    this.#world.step(elapsed / 1000);
    for (const [ball, body] of this.#bodies) {
      ball.x = this.#world.xOf(body);
      if (state.balls.includes(ball)) continue;
      this.#world.remove(body);
      this.#bodies.delete(ball);
    }
  }

  [Symbol.dispose]() { this.#world.free(); }
  view() { return this.state; }
  serve = input(() => void (this.state.wantsBall = true));
  cheat = input(z.boolean(), (isRefused) => {
    this.state.balls.reverse()[0].x = NaN;
    return isRefused && refuse("no");
  });
  rearrange = call(() => {
    this.state.balls[1].color = "red";
    this.state.balls = [{ x: 0, y: 10 }, ...this.state.balls.filter(({ y }) => y)];
  });
};

for (const World of [RapierWorld, JoltWorld]) {
  test(`the bodies of a ${World.name} keep their entities through failed inputs and calls, and no world leaks`, async (t) => {
    const unused = World.used, game = await start(t, { pitch: pitchWith(World) }, { allowFailures: true, dryRun: ["tick"] }), ann = game.as("ann").pitch("1");
    await ann.joined;
    for (const act of [() => {}, () => ann.cheat(true), () => ann.cheat(false), () => ann.serve(), () => ann.rearrange()]) {
      await act();
      await game.tick("pitch", "1", 2);
    }
    assert.deepEqual([ann.state.balls, ann.state.bodiesMade], [[{ x: 2, y: 10 }, { x: 10, y: 5, color: "red" }, { x: 4, y: 15 }], 4]);
    assert.deepEqual(game.failures.map(({ source }) => source.function), ["pitch.cheat"]);

    const loaded = World.used;
    for (let i = 0; i < 8; i++) assert.deepEqual(await game.dryRun("pitch", "1"), []);
    assert.ok(loaded > unused && World.used === loaded);

    await game.app.do("pitch:1", (room) => room.release());
    await ann.rearrange();
    await game.tick("pitch", "1");
    assert.deepEqual([ann.state.balls.map(({ x }) => x), World.used], [[1, 3, 11, 5], loaded]);

    await game.do("pitch", "1", (room) => room.delete());
    await until(() => World.used === unused);
  });
}
