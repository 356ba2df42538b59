import { type Point, clamp, distance } from "../server/physics.ts";
import { type Game, TICK_MS } from "../server/state.ts";

/** The interpolation delay in ticks. A lost snapshot, or one that is late by less than this, causes no stutter. */
const DELAY = 3;
const KEPT_TICKS = 20;

/** Interpolates ships or bullets between `from` and `to`. Any that vanished or teleported stay in place. */
function blend<T extends Point & { id: string | number; aim: number }>(from: T[], to: T[], share: number) {
  return from.map((a) => {
    const b = to.find((b) => b.id === a.id && distance(a, b) < 150) ?? a; // a respawned ship must not glide across the arena
    const turn = Math.atan2(Math.sin(b.aim - a.aim), Math.cos(b.aim - a.aim)); // turn the shorter way
    return { ...a, x: a.x + (b.x - a.x) * share, y: a.y + (b.y - a.y) * share, aim: a.aim + turn * share };
  });
}

/** Buffers recent snapshots and interpolates between them, slightly in the past, so that motion looks smooth. */
export class Interpolation {
  #snapshots: Game[] = [];
  #tick = 0; // the render time, in fractional ticks

  add(snapshot: Game) {
    // Drop old snapshots, and any with a later tick: snapshots arrive in order, so those were rolled back by a crash.
    const earlier = this.#snapshots.filter(({ tick }) => tick < snapshot.tick && tick >= snapshot.tick - KEPT_TICKS);
    this.#snapshots = [...earlier, snapshot];
  }

  /** Advances the render time by `ms`, staying just behind the newest snapshot, and returns the interpolated game. */
  advance(ms: number): Game {
    const oldest = this.#snapshots[0];
    const newest = this.#snapshots.at(-1)!;
    const tick = this.#tick + ms / TICK_MS;
    const drift = (newest.tick - DELAY - tick) * Math.min(1, ms / 500); // converge smoothly on the backend's clock
    this.#tick = clamp(tick + drift, oldest.tick, newest.tick);

    const from = this.#snapshots.findLast(({ tick }) => tick <= this.#tick)!;
    const to = this.#snapshots.find(({ tick }) => tick > this.#tick) ?? from;
    const share = (this.#tick - from.tick) / (to.tick - from.tick || 1);

    const ships = blend(from.ships, to.ships, share);
    const bullets = blend(from.bullets, to.bullets, share);
    return { ...from, tick: Math.floor(this.#tick), ships, bullets };
  }
}
