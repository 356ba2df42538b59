// The client receives the game in two kinds of messages. A "motion" contains the fast-changing fields, and is sent unreliably every tick.
// The "facts" are the other fields, such as names and scores. They are sent reliably, and only when they change.
import type { Game } from "./state.ts";

// The ship and bullet fields in a motion, and the keys that the facts therefore omit. Each field takes 4 bytes, so six ships and
// 30 bullets use 824 of a datagram's 1,000 bytes.
const SHIP = ["x", "y", "vx", "vy", "aim", "health", "reload", "spawnTick", "lastInput"] as const;
const BULLET = ["id", "seat", "x", "y", "aim"] as const;
const MOVING = new Set(["tick", "bullets", ...SHIP]);

export const encodeFacts = (game: Game) => JSON.stringify(game, (key, value) => MOVING.has(key) ? undefined : value);

export function encodeMotion({ tick, ships, bullets }: Game) {
  const shipFields = ships.flatMap((ship) => SHIP.map((key) => ship[key]));
  const bulletFields = bullets.flatMap((bullet) => BULLET.map((key) => bullet[key]));
  return Float32Array.of(0, tick, ...shipFields, ...bulletFields);
}

/** Reports whether a message is a motion. Motions start with a zero byte, which the facts' JSON never does. */
export const isMotion = (message: Uint8Array) => message[0] === 0;

/** Rebuilds the game from the facts (JSON) and a motion (binary). */
export function decodeGame(facts: Uint8Array, motion: Uint8Array): Game {
  const [, tick, ...numbers] = new Float32Array(Uint8Array.from(motion).buffer);
  const readNext = (keys: readonly string[]) => Object.fromEntries(keys.map((key) => [key, numbers.shift()]));

  const game = { ...JSON.parse(new TextDecoder().decode(facts)), tick, bullets: [] };
  for (const ship of game.ships) Object.assign(ship, readNext(SHIP));
  while (numbers.length > 0) game.bullets.push(readNext(BULLET));
  return game;
}
