// The rules of the game, which know nothing of the network.
import { botInput } from "./bots.ts";
import type { Input } from "./input.ts";
import { type Point, SHIELD_TICKS, clamp, distance, moveBullet, moveShip, touches } from "./physics.ts";
import { type Bullet, type Game, HEALTH, SEATS, type Ship, TICK_RATE, shipOf } from "./state.ts";

const BOTS = ["Blip", "Zap", "Nova", "Pixel", "Comet", "Echo"], RESPAWN_TICKS = 60, MAX_LAG = 12;
const SPAWNS = [[110, 110], [1090, 1090], [1090, 110], [110, 1090], [440, 440], [760, 760], [760, 440], [440, 760]]
  .map(([x, y]) => ({ x, y }));

/** Where each ship was in the last ticks, the newest first. */
export type History = Point[][];

export function newGame(seconds: number) {
  const game: Game = { tick: 0, endTick: Math.ceil(seconds * TICK_RATE), over: false, ships: [], bullets: [] };
  BOTS.forEach((name, seat) => game.ships.push(newShip(game, `bot:${seat}`, name, seat)));
  return game;
}

/** Gives a player her own ship back, or else the seat of a bot. Returns false if there is neither. */
export function takeSeat(game: Game, user: string, name: string) {
  const bots = game.ships.filter(({ bot }) => bot);
  const ship = shipOf(game, user) ?? bots.find(({ id }) => id.startsWith("bot:")) ?? bots[0]; // a player who has left may still return
  if (!ship) return false;
  if (ship.id !== user) Object.assign(ship, newShip(game, user, name, ship.seat));
  Object.assign(ship, { name, bot: false, lastInput: 0 });
  return true;
}

const newShip = (game: Game, id: string, name: string, seat: number): Ship =>
  ({ id, name, seat, bot: true, kills: 0, killer: "", aim: 0, reload: 0, lastInput: 0, ...spawn(game) });

function spawn(game: Game) {
  const room = (point: Point) => Math.min(...game.ships.map((other) => distance(point, other)));
  const safest = SPAWNS.reduce((best, point) => room(point) > room(best) ? point : best);
  return { ...safest, vx: 0, vy: 0, health: HEALTH, spawnTick: game.tick };
}

/** Plays one tick with the players' inputs. */
export function step(game: Game, inputs: Map<string, Input[]>, history: History) {
  game.tick++;
  for (const ship of game.ships) {
    if (!ship.health && game.tick >= ship.spawnTick) Object.assign(ship, spawn(game));
    for (const input of ship.bot ? [botInput(game, ship)] : inputs.get(ship.id) ?? []) {
      ship.lastInput = input.number;
      if (!moveShip(ship, input)) continue;
      const { seat, x, y, aim } = ship, lag = clamp(game.tick - input.seenTick, 0, MAX_LAG);
      game.bullets.push({ id: game.tick * SEATS + seat, seat, x, y, aim, lag, age: 0 });
    }
  }
  history.unshift(game.ships.map(({ x, y }) => ({ x, y })));
  history.splice(MAX_LAG + 1);
  // Lag compensation: a bullet meets the ships where its shooter has seen them.
  game.bullets = game.bullets.filter((bullet) => moveBullet(bullet) && !hit(game, bullet, history[bullet.lag] ?? history[0]));
}

function hit(game: Game, bullet: Bullet, positions: Point[]) {
  const shooter = game.ships[bullet.seat];
  const ship = game.ships.find((ship) => ship !== shooter && ship.health && touches(bullet, positions[ship.seat]));
  if (!ship) return false;
  if (game.tick >= ship.spawnTick + SHIELD_TICKS) ship.health--;
  if (ship.health === 0) {
    shooter.kills++;
    Object.assign(ship, { killer: shooter.name, spawnTick: game.tick + RESPAWN_TICKS });
  }
  return true;
}
