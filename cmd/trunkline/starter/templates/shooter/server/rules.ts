// The game rules: seats, respawns, shots and hits. There is no networking here.
import { botInput } from "./bots.ts";
import type { Input } from "./input.ts";
import { type Point, SHIELD_TICKS, clamp, distance, moveBullet, moveShip, touches } from "./physics.ts";
import { type Bullet, type Game, HEALTH, SEATS, type Ship, TICK_RATE, shipOf } from "./state.ts";

const BOTS = Object.freeze(["Blip", "Zap", "Nova", "Pixel", "Comet", "Echo"]);
const RESPAWN_TICKS = 60;
const MAX_LAG = 12; // the limit of lag compensation, in ticks
const SPAWNS = Object.freeze([[110, 110], [1090, 1090], [1090, 110], [110, 1090], [440, 440], [760, 760], [760, 440], [440, 760]]
  .map(([x, y]) => Object.freeze({ x, y }))); // all rooms share a constant, so none may write to it

/** Recent ship positions: `history[n][seat]` is where that seat's ship was `n` ticks ago. */
export type History = Point[][];

export function newGame(seconds: number) {
  const game: Game = { tick: 0, endTick: Math.ceil(seconds * TICK_RATE), over: false, ships: [], bullets: [] };
  BOTS.forEach((name, seat) => game.ships.push(newShip(game, `bot:${seat}`, name, seat)));
  return game;
}

/** Gives a returning player their ship back, or replaces a bot with a new ship. Returns false if other players fill every seat. */
export function takeSeat(game: Game, user: string, name: string) {
  const bots = game.ships.filter(({ bot }) => bot);
  const unowned = bots.find(({ id }) => id.startsWith("bot:")); // other bots are standing in for players who may return
  const ship = shipOf(game, user) ?? unowned ?? bots[0];
  if (!ship) return false;

  if (ship.id !== user) Object.assign(ship, newShip(game, user, name, ship.seat));
  Object.assign(ship, { name, bot: false, lastInput: 0 });
  return true;
}

function newShip(game: Game, id: string, name: string, seat: number): Ship {
  return { id, name, seat, bot: true, kills: 0, killer: "", aim: 0, reload: 0, lastInput: 0, ...spawn(game) };
}

/** Returns the fields for a newly spawned ship: at rest, with full health, at the spawn point farthest from any ship. */
function spawn(game: Game) {
  const clearance = (point: Point) => Math.min(...game.ships.map((other) => distance(point, other)));
  const safest = SPAWNS.reduce((best, point) => clearance(point) > clearance(best) ? point : best);
  return { ...safest, vx: 0, vy: 0, health: HEALTH, spawnTick: game.tick };
}

/** Simulates one tick: respawns ships, applies player and bot inputs, records positions, and moves bullets and resolves hits. */
export function step(game: Game, inputs: Map<string, Input[]>, history: History) {
  game.tick++;

  for (const ship of game.ships) {
    if (!ship.health && game.tick >= ship.spawnTick) Object.assign(ship, spawn(game));

    const shipInputs = ship.bot ? [botInput(game, ship)] : inputs.get(ship.id) ?? [];
    for (const input of shipInputs) applyInput(game, ship, input);
  }

  history.unshift(game.ships.map(({ x, y }) => ({ x, y })));
  history.splice(MAX_LAG + 1);

  game.bullets = game.bullets.filter((bullet) => {
    const fliesOn = moveBullet(bullet);

    // Keep the bullet unless it expires or hits. For lag compensation, test it against the past positions that its shooter saw.
    const positions = history[bullet.lag] ?? history[0];
    return fliesOn && !hit(game, bullet, positions);
  });
}

/** Applies one input to a ship, and adds a bullet if it fires. */
function applyInput(game: Game, ship: Ship, input: Input) {
  ship.lastInput = input.number;
  const fires = moveShip(ship, input);
  if (!fires) return;

  const { seat, x, y, aim } = ship;
  const lag = clamp(game.tick - input.seenTick, 0, MAX_LAG);
  game.bullets.push({ id: game.tick * SEATS + seat, seat, x, y, aim, lag, age: 0 });
}

/** Returns whether a bullet hits an enemy ship, and damages the ship unless it is shielded. A kill scores and schedules a respawn. */
function hit(game: Game, bullet: Bullet, positions: Point[]) {
  const shooter = game.ships[bullet.seat];
  const victim = game.ships.find((ship) => ship !== shooter && ship.health && touches(bullet, positions[ship.seat]));
  if (!victim) return false;

  const isShieldDown = game.tick >= victim.spawnTick + SHIELD_TICKS;
  if (isShieldDown) victim.health--;

  if (victim.health === 0) {
    shooter.kills++;
    victim.killer = shooter.name;
    victim.spawnTick = game.tick + RESPAWN_TICKS;
  }
  return true;
}
