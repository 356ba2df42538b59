/** Increment this when open clients would be incompatible with the new backend. Their players are then asked to reload. */
export const VERSION = "2";

export const TICK_RATE = 30;
export const TICK_MS = 1000 / TICK_RATE;
export const SEATS = 6;
export const HEALTH = 4; // hits needed to destroy a ship

export type Ship = {
  id: string; // the player's user ID, or `bot:SEAT` if no player has flown the ship
  name: string;
  seat: number; // the ship's index in the game
  bot: boolean;
  kills: number;
  killer: string; // the name of the ship that last destroyed this one

  x: number; y: number;
  vx: number; vy: number;
  aim: number; // in radians
  health: number;
  reload: number; // inputs left until the ship can fire again
  spawnTick: number; // when the ship spawned, or will respawn
  lastInput: number; // the sequence number of the last input applied
};

export type Bullet = {
  id: number;
  seat: number; // the shooter's seat
  x: number; y: number;
  aim: number;
  lag: number; // how many ticks the shooter's screen was behind the backend
  age: number; // in ticks
};

/** The state of a match, which is saved as JSON. */
export type Game = { tick: number; endTick: number; over: boolean; ships: Ship[]; bullets: Bullet[] };

export const shipOf = (game: Game, user: string) => game.ships.find(({ id }) => id === user);

/** Returns the ships ranked by kills, and the winner unless it is a draw. */
export function standings(game: Game) {
  const ships = game.ships.toSorted((a, b) => b.kills - a.kills || +a.bot - +b.bot); // in a tie, players come before bots
  const [first, second] = ships;
  return { ships, winner: first.kills > second.kills ? first : undefined };
}

/** Returns the region in a name of the form `match:ID-REGION`, or undefined for any other name. The region may be empty. */
export const regionOf = (match: string) => match.match(/^match:[0-9a-f]{10}-([\w.-]{0,40})$/)?.[1];
