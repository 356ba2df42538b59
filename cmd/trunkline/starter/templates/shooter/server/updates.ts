// The page gets the game in two kinds of messages. A motion has all fields that change quickly. Each tick sends one, so it may be lost.
// The facts are the other fields, such as names and scores. They are sent when they change, and must arrive.
import type { Game } from "./state.ts";

// These lists name the fields of each ship and bullet in a motion, and all keys that the facts therefore omit. A field takes 4 bytes, so
// six ships and 30 bullets take 824 of the 1,000 bytes that fit into a datagram.
const SHIP = ["x", "y", "vx", "vy", "aim", "health", "reload", "spawnTick", "lastInput"] as const;
const BULLET = ["id", "seat", "x", "y", "aim"] as const;
const MOVING = new Set(["tick", "bullets", ...SHIP]);

export const encodeFacts = (game: Game) => JSON.stringify(game, (key, value) => MOVING.has(key) ? undefined : value);

export function encodeMotion({ tick, ships, bullets }: Game) {
  const shipFields = ships.flatMap((ship) => SHIP.map((key) => ship[key]));
  const bulletFields = bullets.flatMap((bullet) => BULLET.map((key) => bullet[key]));
  return Float32Array.of(0, tick, ...shipFields, ...bulletFields);
}

/** Reports whether a message is a motion. A motion begins with a zero, which the JSON of the facts never does. */
export const isMotion = (message: Uint8Array) => message[0] === 0;

/** Builds the game from two messages: the facts, which have the slow fields as JSON, and a motion, which has the fast ones as numbers. */
export function decodeGame(facts: Uint8Array, motion: Uint8Array): Game {
  const [, tick, ...numbers] = new Float32Array(Uint8Array.from(motion).buffer);
  const readNext = (keys: readonly string[]) => Object.fromEntries(keys.map((key) => [key, numbers.shift()]));

  const game = { ...JSON.parse(new TextDecoder().decode(facts)), tick, bullets: [] };
  for (const ship of game.ships) Object.assign(ship, readNext(SHIP));
  while (numbers.length > 0) game.bullets.push(readNext(BULLET));
  return game;
}
