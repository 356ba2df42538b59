import type { Input } from "./input.ts";
import { type Point, distance, isSolid } from "./physics.ts";
import type { Game, Ship } from "./state.ts";

const isInSight = (a: Point, b: Point) =>
  [1, 2, 3, 4, 5, 6, 7, 8, 9].every((i) => !isSolid({ x: a.x + (b.x - a.x) * i / 10, y: a.y + (b.y - a.y) * i / 10 }));

/** A bot approaches the nearest ship, circles it, and fires in bursts with a shaky hand. It has no memory, so there is nothing to save. */
export function botInput(game: Game, ship: Ship): Input {
  const enemies = game.ships.filter((other) => other !== ship && other.health);
  const target = enemies.sort((a, b) => distance(ship, a) - distance(ship, b))[0] ?? ship;
  const range = distance(ship, target), bearing = Math.atan2(target.y - ship.y, target.x - ship.x);
  const wave = (ticks: number) => Math.sin(game.tick / ticks + ship.seat * 2);
  const course = bearing + Math.sign(wave(25)) * (range > 300 ? 0.7 : range > 160 ? 1.5 : 2.2);
  const fire = target !== ship && range < 380 && wave(9) > 0 && isInSight(ship, target);
  return { number: 0, x: Math.cos(course) * 0.6, y: Math.sin(course) * 0.6, aim: bearing + wave(5) * 0.2, fire, seenTick: game.tick };
}
