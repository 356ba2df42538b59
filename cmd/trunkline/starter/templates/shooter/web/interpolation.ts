import { type Point, clamp, distance } from "../server/physics.ts";
import { type Game, TICK_MS } from "../server/state.ts";

/** How many ticks the screen is behind the newest snapshot. A snapshot that is lost, or late by less than this, causes no stutter. */
const DELAY = 3;
const KEPT_TICKS = 20;

/** Returns the ships or bullets of `from`, moved and turned by a share of their way to `to`. One that has vanished or jumped stays put. */
function blend<T extends Point & { id: string | number; aim: number }>(from: T[], to: T[], share: number) {
  return from.map((a) => {
    const b = to.find((b) => b.id === a.id && distance(a, b) < 150) ?? a; // a ship that respawns far away does not fly there
    const turn = Math.atan2(Math.sin(b.aim - a.aim), Math.cos(b.aim - a.aim)); // the shorter way round
    return { ...a, x: a.x + (b.x - a.x) * share, y: a.y + (b.y - a.y) * share, aim: a.aim + turn * share };
  });
}

/** Keeps the recent snapshots, and computes the game a little in the past, between two of them, so that it moves smoothly on screen. */
export class Interpolation {
  #snapshots: Game[] = [];
  #tick = 0; // the time on the screen, with a fraction

  add(snapshot: Game) {
    // Add the snapshot, and drop the old ones. Drop those with a later tick too: snapshots arrive in order, so a crash has undone them.
    const earlier = this.#snapshots.filter(({ tick }) => tick < snapshot.tick && tick >= snapshot.tick - KEPT_TICKS);
    this.#snapshots = [...earlier, snapshot];
  }

  /** Moves the screen's time on by `ms`, keeping it a little behind the newest snapshot, and returns the interpolated game at that time. */
  advance(ms: number): Game {
    const oldest = this.#snapshots[0];
    const newest = this.#snapshots.at(-1)!;
    const tick = this.#tick + ms / TICK_MS;
    const drift = (newest.tick - DELAY - tick) * Math.min(1, ms / 500); // the screen follows the backend's clock without a jump
    this.#tick = clamp(tick + drift, oldest.tick, newest.tick);

    const from = this.#snapshots.findLast(({ tick }) => tick <= this.#tick)!;
    const to = this.#snapshots.find(({ tick }) => tick > this.#tick) ?? from;
    const share = (this.#tick - from.tick) / (to.tick - from.tick || 1);

    const ships = blend(from.ships, to.ships, share);
    const bullets = blend(from.bullets, to.bullets, share);
    return { ...from, tick: Math.floor(this.#tick), ships, bullets };
  }
}
