import { type Point, clamp, distance } from "../server/physics.ts";
import { type Snapshot, TICK_MS } from "../server/state.ts";

const DELAY = 3; // ticks; a snapshot that is less late than this causes no stutter

function blend<T extends Point & { aim: number }>(from: Record<string, T>, to: Record<string, T>, share: number) {
  return Object.fromEntries(Object.entries(from).map(([key, a]) => {
    const b = to[key] && distance(a, to[key]) < 100 ? to[key] : a; // a ship that respawns does not fly there
    const turn = Math.atan2(Math.sin(b.aim - a.aim), Math.cos(b.aim - a.aim));
    return [key, { ...a, x: a.x + (b.x - a.x) * share, y: a.y + (b.y - a.y) * share, aim: a.aim + turn * share }];
  }));
}

/** Shows the game a little in the past, between two snapshots, so that it moves smoothly at any frame rate. */
export class Interpolation {
  #snapshots: Snapshot[];
  #tick: number; // the time on the screen, with a fraction

  constructor(first: Snapshot) {
    this.#snapshots = [first];
    this.#tick = first.tick - DELAY;
  }

  add(snapshot: Snapshot) {
    this.#snapshots = [...this.#snapshots.slice(-20), snapshot];
  }

  advance(ms: number): Snapshot {
    const newest = this.#snapshots.at(-1)!, tick = this.#tick + ms / TICK_MS;
    const drift = (newest.tick - DELAY - tick) * Math.min(1, ms / 500); // follows the backend's clock without a jump
    this.#tick = clamp(tick + drift, this.#snapshots[0].tick, newest.tick);
    const from = this.#snapshots.findLast(({ tick }) => tick <= this.#tick)!;
    const to = this.#snapshots.find(({ tick }) => tick > this.#tick) ?? from, share = this.#tick - from.tick;
    return { ...from, ships: blend(from.ships, to.ships, share), bullets: blend(from.bullets, to.bullets, share) };
  }
}
