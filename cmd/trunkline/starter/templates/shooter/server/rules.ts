// The rules of the game, which know nothing of the network.
import { botInput } from "./bots.ts";
import type { Input } from "./input.ts";
import { type Point, SHIELD_TICKS, clamp, distance, moveBullet, moveShip, touches } from "./physics.ts";
import { Bullet, Game, HEALTH, Ship, TICK_RATE } from "./state.ts";

const BOTS = ["Blip", "Zap", "Nova", "Pixel", "Comet", "Echo"], RESPAWN_TICKS = 60, MAX_LAG = 12;
const SPAWNS = [[110, 110], [1090, 1090], [1090, 110], [110, 1090], [440, 440], [760, 760], [760, 440], [440, 760]]
  .map(([x, y]) => ({ x, y }));

/** Where each ship was in the last ticks, the newest first. */
export type History = Map<string, Point>[];

export function newGame(seconds: number) {
  const game = new Game({ endTick: Math.ceil(seconds * TICK_RATE) });
  BOTS.forEach((name, seat) => game.ships.set(`bot:${seat}`, spawn(game, new Ship({ name, seat, bot: true }))));
  return game;
}

/** Gives a player her own ship back, or else the seat of a bot. Returns false if there is neither. */
export function takeSeat(game: Game, user: string, name: string) {
  if (!game.ships.has(user)) {
    const bots = [...game.ships].filter(([, ship]) => ship.bot);
    if (bots.length === 0) return false;
    const [id, { seat }] = bots.find(([id]) => id.startsWith("bot:")) ?? bots[0]; // a player who has left may still return
    game.ships.delete(id);
    game.ships.set(user, spawn(game, new Ship({ name, seat, bot: false })));
  }
  game.ships.get(user)!.assign({ name, bot: false, lastInput: 0 });
  return true;
}

function spawn(game: Game, ship: Ship) {
  const room = (point: Point) => Math.min(...[...game.ships.values()].map((other) => distance(point, other)));
  const safest = SPAWNS.reduce((best, point) => room(point) > room(best) ? point : best);
  return ship.assign({ ...safest, vx: 0, vy: 0, health: HEALTH, spawnTick: game.tick });
}

/** Plays one tick with the players' inputs. */
export function step(game: Game, inputs: Map<string, Input[]>, history: History) {
  game.tick++;
  for (const [id, ship] of game.ships) {
    if (!ship.health && game.tick >= ship.spawnTick) spawn(game, ship);
    for (const input of ship.bot ? [botInput(game, ship)] : inputs.get(id) ?? []) {
      ship.lastInput = input.number;
      if (!moveShip(ship, input)) continue;
      const lag = clamp(game.tick - input.seenTick, 0, MAX_LAG);
      game.bullets.set(`${game.tick}.${ship.seat}`, new Bullet({ owner: id, x: ship.x, y: ship.y, aim: ship.aim, lag }));
    }
  }
  history.unshift(new Map([...game.ships].map(([id, { x, y }]) => [id, { x, y }])));
  history.splice(MAX_LAG + 1);
  for (const [key, bullet] of game.bullets) {
    // Lag compensation: a bullet meets the ships where its shooter has seen them.
    if (!moveBullet(bullet) || hit(game, bullet, history[bullet.lag] ?? history[0])) game.bullets.delete(key);
  }
}

function hit(game: Game, bullet: Point & { owner: string }, positions: Map<string, Point>) {
  const enemies = [...game.ships].filter(([id, ship]) => id !== bullet.owner && ship.health);
  const [, ship] = enemies.find(([id, ship]) => touches(bullet, positions.get(id) ?? ship)) ?? [];
  if (!ship) return false;
  if (game.tick >= ship.spawnTick + SHIELD_TICKS) ship.health--;
  if (ship.health === 0) {
    const shooter = game.ships.get(bullet.owner); // a bot may have given up its seat
    if (shooter) shooter.kills++;
    ship.assign({ killer: shooter?.name ?? "a stray shot", spawnTick: game.tick + RESPAWN_TICKS });
  }
  return true;
}
