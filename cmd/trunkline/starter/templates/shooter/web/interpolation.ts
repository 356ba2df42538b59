import { type Point, clamp, distance } from "../server/physics.ts";
import { type Game, TICK_MS } from "../server/state.ts";

const DELAY = 3, KEPT = 20; // ticks; a snapshot that is less late than DELAY causes no stutter, and neither does a lost one

function blend<T extends Point & { id: string | number; aim: number }>(from: T[], to: T[], share: number) {
  return from.map((a) => {
    const b = to.find((b) => b.id === a.id && distance(a, b) < 150) ?? a; // a ship that respawns does not fly there
    const turn = Math.atan2(Math.sin(b.aim - a.aim), Math.cos(b.aim - a.aim));
    return { ...a, x: a.x + (b.x - a.x) * share, y: a.y + (b.y - a.y) * share, aim: a.aim + turn * share };
  });
}

/** Shows the game a little in the past, between two snapshots, so that it moves smoothly at any frame rate. */
export class Interpolation {
  #snapshots: Game[] = [];
  #tick = 0; // the time on the screen, with a fraction

  /** Snapshots never overtake each other, so an earlier tick means that a crash has rewound the game. */
  add(snapshot: Game) {
    this.#snapshots = [...this.#snapshots.filter(({ tick }) => tick < snapshot.tick && tick >= snapshot.tick - KEPT), snapshot];
  }

  advance(ms: number): Game {
    const newest = this.#snapshots.at(-1)!, tick = this.#tick + ms / TICK_MS;
    const drift = (newest.tick - DELAY - tick) * Math.min(1, ms / 500); // follows the backend's clock without a jump
    this.#tick = clamp(tick + drift, this.#snapshots[0].tick, newest.tick);
    const from = this.#snapshots.findLast(({ tick }) => tick <= this.#tick)!;
    const to = this.#snapshots.find(({ tick }) => tick > this.#tick) ?? from, share = (this.#tick - from.tick) / (to.tick - from.tick || 1);
    const ships = blend(from.ships, to.ships, share), bullets = blend(from.bullets, to.bullets, share);
    return { ...from, tick: Math.floor(this.#tick), ships, bullets };
  }
}
