// The page gets the game in two parts. The motion is whole in every tick, so it may be lost. The rest, the facts, must arrive.
import type { Game } from "./state.ts";

// Each field takes 4 bytes. Six ships and 30 bullets take 824 of the 1,000 bytes that fit into a datagram.
const SHIP = ["x", "y", "vx", "vy", "aim", "health", "reload", "spawnTick", "lastInput"] as const;
const BULLET = ["id", "seat", "x", "y", "aim"] as const;
const MOVING = new Set(["tick", "bullets", ...SHIP]);

export const encodeFacts = (game: Game) => JSON.stringify(game, (key, value) => MOVING.has(key) ? undefined : value);

/** The leading zero tells a motion from JSON. */
export const encodeMotion = ({ tick, ships, bullets }: Game) => Float32Array.of(0, tick,
  ...ships.flatMap((ship) => SHIP.map((key) => ship[key])), ...bullets.flatMap((bullet) => BULLET.map((key) => bullet[key])));
export const isMotion = (message: Uint8Array) => message[0] === 0;

export function decodeGame(facts: Uint8Array, motion: Uint8Array): Game {
  const [, tick, ...numbers] = new Float32Array(Uint8Array.from(motion).buffer);
  const read = (keys: readonly string[]) => Object.fromEntries(keys.map((key) => [key, numbers.shift()]));
  const game = { ...JSON.parse(new TextDecoder().decode(facts)), tick, bullets: [] };
  for (const ship of game.ships) Object.assign(ship, read(SHIP));
  while (numbers.length > 0) game.bullets.push(read(BULLET));
  return game;
}
