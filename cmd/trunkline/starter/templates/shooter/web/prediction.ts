import { INPUTS_PER_MESSAGE, type Input, encodeInputs } from "../server/input.ts";
import { BULLET_SPEED, distance, moveBullet, moveShip, touches } from "../server/physics.ts";
import { type PlainShip, type Snapshot, TICK_RATE } from "../server/state.ts";

/** Moves the player's own ship and bullets at once, without waiting for the backend, which has the last word. */
export class Prediction {
  #user: string;
  #ship: PlainShip;
  #bullets: Snapshot["bullets"][string][] = [];
  #pending: Input[] = []; // the inputs that the backend has not confirmed
  #error = { x: 0, y: 0 }; // what is left to show of the last corrections
  static #count = 0; // numbers go on through a gap, in which the backend may have kept the session

  constructor(user: string, ship: PlainShip) {
    this.#user = user;
    this.#ship = { ...ship };
  }

  /** Plays one tick, and returns the message for the backend. After a second without a confirmation, the ship waits. */
  step(controls: Omit<Input, "number" | "seenTick">, seen: Snapshot) {
    if (this.#pending.length < TICK_RATE) {
      const input = { ...controls, number: ++Prediction.#count, seenTick: seen.tick }, ship = this.#ship;
      this.#pending.push(input);
      if (moveShip(ship, input)) this.#bullets.push({ owner: this.#user, x: ship.x, y: ship.y, aim: ship.aim, lag: 0, age: 0 });
    }
    const enemies = Object.entries(seen.ships).filter(([id, ship]) => id !== this.#user && ship.health);
    this.#bullets = this.#bullets.filter((bullet) => moveBullet(bullet) && !enemies.some(([, ship]) => touches(bullet, ship)));
    this.#error = { x: this.#error.x * 0.8, y: this.#error.y * 0.8 };
    return encodeInputs(this.#pending.slice(-INPUTS_PER_MESSAGE));
  }

  /** Starts again from the backend's ship, and replays the inputs that it has not seen. */
  reconcile(confirmed: PlainShip) {
    const before = this.#ship, ship = { ...confirmed };
    this.#pending = this.#pending.filter(({ number }) => number > confirmed.lastInput);
    for (const input of this.#pending) moveShip(ship, input);
    if (distance(before, ship) < 100) this.#error = { x: this.#error.x + before.x - ship.x, y: this.#error.y + before.y - ship.y };
    this.#ship = ship;
  }

  /** Replaces the player's ship and bullets in a snapshot. `early` is the share of a tick that is left until the next step. */
  applyTo(seen: Snapshot, early: number): Snapshot {
    const { x, y, vx, vy } = this.#ship, back = BULLET_SPEED * early;
    const ship = { ...this.#ship, x: x - vx * early + this.#error.x, y: y - vy * early + this.#error.y };
    const own = this.#bullets.map((b) => ({ ...b, x: b.x - Math.cos(b.aim) * back, y: b.y - Math.sin(b.aim) * back }));
    const bullets = [...Object.values(seen.bullets).filter(({ owner }) => owner !== this.#user), ...own];
    return { ...seen, ships: { ...seen.ships, [this.#user]: ship }, bullets: Object.fromEntries(bullets.entries()) };
  }
}
