/** Raise it when open pages could no longer play with the new backend. Their players are then asked to reload. */
export const VERSION = "2";
export const TICK_RATE = 30, TICK_MS = 1000 / TICK_RATE, SEATS = 6, HEALTH = 4;

export type Ship = {
  id: string; name: string; seat: number; bot: boolean; kills: number; killer: string;
  x: number; y: number; vx: number; vy: number; aim: number; health: number;
  reload: number; // the inputs until it can fire again
  spawnTick: number; // when it has appeared, or will appear
  lastInput: number; // the number of the last input that has moved it
};
export type Bullet = { id: number; seat: number; x: number; y: number; aim: number; lag: number; age: number };

/** The state of a match, which the store keeps as JSON. A ship's index is its seat, and its `id` is its player's user ID. */
export type Game = { tick: number; endTick: number; over: boolean; ships: Ship[]; bullets: Bullet[] };

export const shipOf = (game: Game, user: string) => game.ships.find(({ id }) => id === user);

/** Returns the ships, the best first, and the winner unless it is a draw. */
export function standings(game: Game) {
  const ships = game.ships.toSorted((a, b) => b.kills - a.kills || +a.bot - +b.bot);
  return { ships, winner: ships[0].kills > ships[1].kills ? ships[0] : undefined };
}

/** A match is named `match:ID-REGION`, so an invitation also names its home. The region may be empty. */
export const regionOf = (match: string) => match.match(/^match:[0-9a-f]{10}-([\w.-]{0,40})$/)?.[1];
