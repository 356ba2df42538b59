// The backend and the page both move ships and bullets with these functions. Distances are in pixels, and times in ticks.
import type { Input } from "./input.ts";
import type { Ship } from "./state.ts";

export type Point = { x: number; y: number };

export const SIZE = 1200; // of the square arena
export const RADIUS = 20; // of a ship
export const BULLET_SPEED = 26;
export const BULLET_TICKS = 22; // how long a bullet flies
export const SHIELD_TICKS = 60; // how long a new ship takes no damage
const SPEED = 9;
const GRIP = 0.25; // how much of the way to the wanted speed one input covers
const RELOAD = 7; // the inputs without a shot after each shot

export const WALLS = [
  [540, 540, 120, 120], [200, 200, 180, 60], [940, 200, 60, 180], [820, 940, 180, 60], [200, 820, 60, 180],
  [570, 160, 60, 180], [860, 570, 180, 60], [570, 860, 60, 180], [160, 570, 180, 60],
].map(([x, y, width, height]) => ({ x, y, width, height }));

export const clamp = (value: number, min: number, max: number) => Math.max(min, Math.min(max, value));
export const distance = (a: Point, b: Point) => Math.hypot(a.x - b.x, a.y - b.y);
export const touches = (bullet: Point, ship: Point) => distance(bullet, ship) < RADIUS + 6;

function nearestPoint(wall: typeof WALLS[0], { x, y }: Point) {
  return { x: clamp(x, wall.x, wall.x + wall.width), y: clamp(y, wall.y, wall.y + wall.height) };
}

/** Reports whether a point is outside the arena or inside a wall. */
export function isSolid(point: Point) {
  const isOutside = Math.min(point.x, point.y) < 0 || Math.max(point.x, point.y) > SIZE;
  return isOutside || WALLS.some((wall) => !distance(point, nearestPoint(wall, point)));
}

/** Returns the nearby position at which a ship overlaps no wall and is inside the arena. */
function pushOutOfWalls({ x, y }: Point) {
  for (const wall of WALLS) {
    const edge = nearestPoint(wall, { x, y });
    const gap = distance(edge, { x, y });
    if (gap > 0 && gap < RADIUS) {
      x = edge.x + (x - edge.x) * RADIUS / gap;
      y = edge.y + (y - edge.y) * RADIUS / gap;
    }
  }

  return { x: clamp(x, RADIUS, SIZE - RADIUS), y: clamp(y, RADIUS, SIZE - RADIUS) };
}

/** Moves, aims and reloads a ship by one input, and returns whether it fires. Walls stop the ship, and a destroyed one does nothing. */
export function moveShip(ship: Ship, input: Input) {
  if (!ship.health) return false;

  const thrust = SPEED / Math.max(1, Math.hypot(input.x, input.y)); // no input, however large its numbers, exceeds the speed
  const { x, y } = pushOutOfWalls({
    x: ship.x + ship.vx + (input.x * thrust - ship.vx) * GRIP,
    y: ship.y + ship.vy + (input.y * thrust - ship.vy) * GRIP,
  });
  ship.vx = x - ship.x;
  ship.vy = y - ship.y;
  ship.x = x;
  ship.y = y;
  ship.aim = input.aim;

  const fires = input.fire && ship.reload === 0;
  ship.reload = fires ? RELOAD : Math.max(0, ship.reload - 1);
  return fires;
}

/** Moves a bullet by one tick, and returns whether it flies on. It ends at a wall, at the arena's edge or when it is too old. */
export function moveBullet(bullet: Point & { aim: number; age: number }) {
  bullet.x += Math.cos(bullet.aim) * BULLET_SPEED;
  bullet.y += Math.sin(bullet.aim) * BULLET_SPEED;
  bullet.age++;
  return bullet.age <= BULLET_TICKS && !isSolid(bullet);
}
