import { type Input, MAX_BURST, encodeInputs } from "../server/input.ts";
import { BULLET_SPEED, distance, moveBullet, moveShip, touches } from "../server/physics.ts";
import { type Bullet, type Game, type Ship, TICK_RATE } from "../server/state.ts";

/** Client-side prediction: moves the player's ship and bullets immediately. The backend stays authoritative. */
export class Prediction {
  #ship: Ship;
  #bullets: Bullet[] = [];
  #pending: Input[] = []; // inputs that the backend has not acknowledged
  #error = { x: 0, y: 0 }; // the correction that is still being smoothed out
  #count = 0; // the number of inputs so far

  constructor(ship: Ship) {
    this.#ship = { ...ship };
  }

  /** Advances the player's ship and bullets by one tick. Returns a message with the last `MAX_BURST` unacknowledged inputs. */
  step(controls: Omit<Input, "number" | "seenTick">, seen: Game) {
    // Once a second's worth of inputs is unacknowledged, the ship freezes until the backend responds.
    if (this.#pending.length < TICK_RATE) {
      this.#count++;
      const input = { ...controls, number: this.#count, seenTick: seen.tick };
      this.#pending.push(input);

      const ship = this.#ship;
      const fires = moveShip(ship, input);
      if (fires) this.#bullets.push({ id: 0, seat: ship.seat, x: ship.x, y: ship.y, aim: ship.aim, lag: 0, age: 0 });
    }

    // A predicted bullet disappears when it touches an enemy, but only the backend deals damage.
    const enemies = seen.ships.filter(({ id, health }) => id !== this.#ship.id && health);
    this.#bullets = this.#bullets.filter((bullet) => moveBullet(bullet) && !enemies.some((ship) => touches(bullet, ship)));

    this.#error = { x: this.#error.x * 0.8, y: this.#error.y * 0.8 };
    return encodeInputs(this.#pending.slice(-MAX_BURST));
  }

  /** Resets the ship to the backend's state, drops the acknowledged inputs and replays the rest. */
  reconcile(confirmed: Ship) {
    const before = this.#ship;
    const ship = { ...confirmed };
    this.#pending = this.#pending.filter(({ number }) => number > confirmed.lastInput);
    for (const input of this.#pending) moveShip(ship, input);
    this.#ship = ship;

    // Smooth a small correction over the next ticks, and snap to a large one, such as a respawn.
    if (distance(before, ship) < 100) {
      this.#error = { x: this.#error.x + before.x - ship.x, y: this.#error.y + before.y - ship.y };
    }
  }

  /** Returns `seen` with the player's predicted ship and bullets, moved back by `early`: the fraction of a tick until the next step. */
  applyTo(seen: Game, early: number): Game {
    const { x, y, vx, vy } = this.#ship;
    const ship = { ...this.#ship, x: x - vx * early + this.#error.x, y: y - vy * early + this.#error.y };

    const back = BULLET_SPEED * early;
    const ownBullets = this.#bullets.map((b) => ({ ...b, x: b.x - Math.cos(b.aim) * back, y: b.y - Math.sin(b.aim) * back }));
    const otherBullets = seen.bullets.filter(({ seat }) => seat !== ship.seat);

    return { ...seen, ships: seen.ships.with(ship.seat, ship), bullets: [...otherBullets, ...ownBullets] };
  }
}
