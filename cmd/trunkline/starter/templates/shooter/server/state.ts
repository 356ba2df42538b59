// The state of a match. @colyseus/schema tracks its changes and encodes them, and the store keeps it as JSON.
import { type SchemaType, type ToJSON, schema, t } from "@colyseus/schema";

/** Raise it when open pages could no longer play with the new backend. Their players are then asked to reload. */
export const VERSION = "1";
export const TICK_RATE = 30, TICK_MS = 1000 / TICK_RATE, SEATS = 6, HEALTH = 4;

/** The first byte of a message to the page says whether the whole state follows, or the changes of one tick. */
export const FULL = 0, PATCH = 1;

const float = () => t.float32().default(0), count = () => t.uint32().default(0);

export const Ship = schema({
  name: t.string(), seat: count(), bot: t.boolean(),
  x: float(), y: float(), vx: float(), vy: float(), aim: float(),
  health: count(), kills: count(), killer: t.string().default(""),
  reload: count(), // the inputs until it can fire again
  spawnTick: count(), // when it has appeared, or will appear
  lastInput: count(), // the number of the last input that has moved it
}, "Ship");

export const Bullet = schema({ owner: t.string(), x: float(), y: float(), aim: float(), lag: count(), age: count() }, "Bullet");

/** The key of a ship is its player's user ID. */
export const Game = schema({
  tick: count(), endTick: count(), over: t.boolean().default(false), ships: t.map(Ship), bullets: t.map(Bullet),
}, "Game");

export type Ship = SchemaType<typeof Ship>;
export type Game = SchemaType<typeof Game>;
export type PlainShip = ToJSON<Ship>;
export type Snapshot = ToJSON<Game>;

/** Returns the ships with their keys, the best first, and the key of the winner unless it is a draw. */
export function standings(game: Snapshot) {
  const ships = Object.entries(game.ships).map(([id, ship]) => ({ id, ...ship })).sort((a, b) => b.kills - a.kills || +a.bot - +b.bot);
  return { ships, winner: ships[0].kills > ships[1].kills ? ships[0].id : undefined };
}

/** A match is named `match:ID-REGION`, so an invitation also names its home. The region may be empty. */
export const regionOf = (match: string) => match.match(/^match:[0-9a-f]{10}-([\w.-]{0,40})$/)?.[1];
