// The geometry that the backend and its clients share, in meters and seconds. The center spot is at 0, 0.

export type Point = { x: number; y: number };
export type Disc = Point & { vx: number; vy: number };

export const TICK_MS = 33;
export const HALF_LENGTH = 15, HALF_WIDTH = 9, HALF_GOAL = 3;
export const PLAYER_RADIUS = 0.7, BALL_RADIUS = 0.4, REACH = 1.6;
const RUNNING_SPEED = 7;

export const distance = (a: Point, b: Point) => Math.hypot(a.x - b.x, a.y - b.y);

/** Sets a player's velocity from a stick. Diagonals are no faster. */
export function steer(player: Disc, stick: Point) {
  const speed = RUNNING_SPEED / Math.max(1, Math.hypot(stick.x, stick.y));
  player.vx = stick.x * speed;
  player.vy = stick.y * speed;
}
