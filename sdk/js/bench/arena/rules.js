// The rules of the benchmark's game, in which blobs eat pellets and each other. They work on any objects that have these fields.

/** @typedef {{ x: number, y: number }} Point */
/** @typedef {{ name: string, mass: number }} Score */
/** @typedef {Point & Score} Blob */
/** Each is from -100 to 100. @typedef {{ dx: number, dy: number }} Controls */
/** @typedef {{ me: Point, others: Point[], pellets: readonly (Point | null)[] }} World */
/** @typedef {{ frame(now: number, controls: Controls): World | undefined, scores(): Promise<readonly Score[]> }} Player */
/** Joins a match. @typedef {(url: string, nickname: string, onTick: (tick: number) => void, onDrop: () => void) => Promise<Player>} Play */

export const SEATS = Number(process.env.SEATS), PELLETS = 300, SIGHT = 500, RATE = 20;
const SIZE = 2000, FIRST_MASS = 10, WINNING_MASS = 200;

export const spot = () => ({ x: Math.floor(Math.random() * SIZE), y: Math.floor(Math.random() * SIZE) });
/** @param {string} name */
export const newBlob = (name) => ({ name, mass: FIRST_MASS, ...spot() });
/** @param {Point} a @param {Point} b @param {number} reach */
export const isNear = (a, b, reach) => Math.abs(a.x - b.x) < reach && Math.abs(a.y - b.y) < reach;
/** @param {Score[]} top @param {Score} score */
export const addScore = (top, score) => [...top, score].sort((a, b) => b.mass - a.mass).slice(0, 10);
/** @param {number} value */
const clamp = (value) => Math.max(0, Math.min(SIZE, Math.round(value)));

/** @param {Blob} blob @param {Controls} controls */
export function move(blob, { dx, dy }) {
  const step = 15 * blob.mass ** -0.15 / Math.max(100, Math.hypot(dx, dy));
  blob.x = clamp(blob.x + dx * step);
  blob.y = clamp(blob.y + dy * step);
}

/** @param {Blob[]} blobs @param {Point[]} pellets @param {(score: Score) => void} report gets each blob that was eaten or has won */
export function eat(blobs, pellets, report) {
  const respawn = (/** @type {Blob} */ blob) => {
    report({ name: blob.name, mass: blob.mass });
    Object.assign(blob, { mass: FIRST_MASS, ...spot() });
  };
  for (const blob of blobs) {
    const at = { x: blob.x, y: blob.y }, reach = 4 * Math.sqrt(blob.mass);
    for (const pellet of pellets) {
      if (!isNear(at, pellet, reach)) continue;
      blob.mass++;
      Object.assign(pellet, spot());
    }
    for (const prey of blobs) {
      if (prey.mass * 1.25 > blob.mass || !isNear(at, prey, reach)) continue;
      blob.mass += prey.mass >> 1;
      respawn(prey);
    }
    if (blob.mass >= WINNING_MASS) respawn(blob);
  }
}
