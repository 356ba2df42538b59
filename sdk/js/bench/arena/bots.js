// Plays one version with bots. It answers each message from its parent with what they have seen since the previous one.

import { subscribe } from "node:diagnostics_channel";
import { setTimeout as sleep } from "node:timers/promises";
import { RATE } from "./rules.js";
/** @import { Socket } from "node:net" */
/** @import { Play, Player, World } from "./rules.js" */

/** `gaps` has the milliseconds between updates. @typedef {{ gaps: number[], ticks: number, rewound: number, wasDropped: boolean }} Seen */
/** @typedef {{ down: number, up: number, time: number, seen: (Seen & { company: number })[] }} BotCounters */

/** @type {Socket[]} */
const sockets = [];
subscribe("net.client.socket", (message) => sockets.push(/** @type {{ socket: Socket }} */ (message).socket));
const { CLIENT, URL = "", PLAYERS } = process.env;
/** @type {{ play: Play }} */
const { play } = await import(`./${CLIENT}.js`);

/** @returns {Seen} */
const nothingSeen = () => ({ gaps: [], ticks: 0, rewound: 0, wasDropped: false });

class Bot {
  /** @type {Player | undefined} */
  player;
  #name;
  #seen = nothingSeen();
  #controls = { dx: 0, dy: 0 };
  #company = 0;
  #tick = NaN;
  #updatedAt = NaN;

  /** @param {string} name */
  constructor(name) {
    this.#name = name;
  }

  /** A bot whose connection drops looks for a new match, as a player would. */
  async join() {
    let isOver = false;
    const onDrop = async () => {
      if (isOver) return;
      isOver = this.#seen.wasDropped = true;
      this.player = undefined;
      while (!await this.join().catch(() => false)) await sleep(200);
    };
    return this.player = await play(URL, this.#name, (tick) => isOver || this.#update(tick), onDrop);
  }

  step() {
    const world = this.player?.frame(performance.now(), this.#controls);
    this.#company = world ? world.others.length + 1 : 0;
    if (world) this.#controls = towardNearestPellet(world);
  }

  takeSeen() {
    const seen = { ...this.#seen, gaps: [...this.#seen.gaps, performance.now() - this.#updatedAt], company: this.#company };
    this.#seen = nothingSeen();
    return seen;
  }

  /** @param {number} tick */
  #update(tick) {
    if (tick === this.#tick) return;
    const now = performance.now(), seen = this.#seen;
    if (this.#updatedAt) seen.gaps.push(now - this.#updatedAt);
    if (tick > this.#tick) seen.ticks += tick - this.#tick;
    if (tick < this.#tick) seen.rewound = Math.max(seen.rewound, this.#tick - tick);
    this.#tick = tick;
    this.#updatedAt = now;
  }
}

/** @param {World} world */
function towardNearestPellet({ me, pellets }) {
  let controls = { dx: 100, dy: 0 }, nearest = Infinity;
  for (const pellet of pellets) {
    if (!pellet) continue;
    const dx = pellet.x - me.x, dy = pellet.y - me.y, distance = Math.sqrt(dx * dx + dy * dy);
    if (!distance || distance >= nearest) continue;
    nearest = distance;
    controls = { dx: Math.round(100 * dx / distance), dy: Math.round(100 * dy / distance) };
  }
  return controls;
}

const bots = Array.from({ length: Number(PLAYERS) }, (_, i) => new Bot(`bot-${i}`));
await Promise.all(bots.map((bot) => bot.join()));
// Real players do not send in step. The offsets span two ticks, because a packet may have two inputs.
for (const [i, bot] of bots.entries()) setTimeout(() => setInterval(() => bot.step(), 1000 / RATE), i * 7919 % bots.length / bots.length * 2000 / RATE);

process.on("message", async (wanted) => {
  if (wanted === "scores") return void process.send?.(await Promise.race([bots[0].player?.scores(), sleep(10_000)]) ?? []);
  const total = (/** @type {"bytesRead" | "bytesWritten"} */ field) => sockets.reduce((sum, socket) => sum + (socket[field] ?? 0), 0);
  process.send?.({ down: total("bytesRead"), up: total("bytesWritten"), seen: bots.map((bot) => bot.takeSeen()), time: performance.now() / 1000 });
});
process.on("disconnect", () => process.exit());
process.send?.("ready");
