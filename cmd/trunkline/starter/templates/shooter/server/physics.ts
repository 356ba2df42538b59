// The backend and the page both move ships and bullets with these functions. Distances are in pixels, and times in ticks.
import type { Input } from "./input.ts";
import type { Ship } from "./state.ts";

export type Point = { x: number; y: number };
export const SIZE = 1200, RADIUS = 20, BULLET_SPEED = 26, BULLET_TICKS = 22, SHIELD_TICKS = 60;
const SPEED = 9, GRIP = 0.25, RELOAD = 7;

export const WALLS = [
  [540, 540, 120, 120], [200, 200, 180, 60], [940, 200, 60, 180], [820, 940, 180, 60], [200, 820, 60, 180],
  [570, 160, 60, 180], [860, 570, 180, 60], [570, 860, 60, 180], [160, 570, 180, 60],
].map(([x, y, width, height]) => ({ x, y, width, height }));

export const clamp = (value: number, min: number, max: number) => Math.max(min, Math.min(max, value));
export const distance = (a: Point, b: Point) => Math.hypot(a.x - b.x, a.y - b.y);
export const touches = (bullet: Point, ship: Point) => distance(bullet, ship) < RADIUS + 6;

const nearestPoint = (wall: typeof WALLS[0], { x, y }: Point) =>
  ({ x: clamp(x, wall.x, wall.x + wall.width), y: clamp(y, wall.y, wall.y + wall.height) });

export const isSolid = (point: Point) =>
  Math.min(point.x, point.y) < 0 || Math.max(point.x, point.y) > SIZE || WALLS.some((wall) => !distance(point, nearestPoint(wall, point)));

function pushOutOfWalls({ x, y }: Point) {
  for (const wall of WALLS) {
    const edge = nearestPoint(wall, { x, y }), gap = distance(edge, { x, y });
    if (gap > 0 && gap < RADIUS) [x, y] = [edge.x + (x - edge.x) * RADIUS / gap, edge.y + (y - edge.y) * RADIUS / gap];
  }
  return { x: clamp(x, RADIUS, SIZE - RADIUS), y: clamp(y, RADIUS, SIZE - RADIUS) };
}

/** Moves a ship by one input, and returns whether it fires. No input, however large its numbers, exceeds the speed. */
export function moveShip(ship: Ship, input: Input) {
  if (!ship.health) return false;
  const thrust = SPEED / Math.max(1, Math.hypot(input.x, input.y));
  const { x, y } = pushOutOfWalls({
    x: ship.x + ship.vx + (input.x * thrust - ship.vx) * GRIP,
    y: ship.y + ship.vy + (input.y * thrust - ship.vy) * GRIP,
  });
  const fires = input.fire && ship.reload === 0;
  Object.assign(ship, { x, y, vx: x - ship.x, vy: y - ship.y, aim: input.aim, reload: fires ? RELOAD : Math.max(0, ship.reload - 1) });
  return fires;
}

/** Moves a bullet by one tick, and returns whether it flies on. */
export function moveBullet(bullet: Point & { aim: number; age: number }) {
  bullet.x += Math.cos(bullet.aim) * BULLET_SPEED;
  bullet.y += Math.sin(bullet.aim) * BULLET_SPEED;
  bullet.age++;
  return bullet.age <= BULLET_TICKS && !isSolid(bullet);
}
