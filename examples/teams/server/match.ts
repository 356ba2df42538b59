import { RealtimeRoom, input, lagCompensation, seats, spectators } from "@trunkline/rooms";
import { z } from "zod";
import { Ladder, type Member } from "./ladder.ts";
import { Physics } from "./physics.ts";
import { BALL_RADIUS, type Disc, HALF_GOAL, HALF_LENGTH, REACH, TICK_MS, distance, steer } from "./pitch.ts";
import { Queue } from "./queue.ts";

const Axis = z.number().min(-1).max(1), Stick = z.object({ x: Axis, y: Axis });
const MATCH_MS = 120_000, WINNING_SCORE = 3, KICK_SPEED = 20;
const WAIT_MS = 15_000; // for missing players, and before a finished match is deleted

const discAt = (x: number, y: number): Disc => ({ x, y, vx: 0, vy: 0 });
const kickOffSpot = (seat: number) => discAt(seat < 2 ? -6 : 6, seat % 2 ? -3 : 3);

export class Match extends RealtimeRoom {
  tickEvery = TICK_MS;
  decimals = { x: 2, y: 2, vx: 1, vy: 1 };
  seats = seats(4);
  spectators = spectators(() => true);
  asSeen = lagCompensation({ interpolate: ["x", "y"] });
  state = {
    phase: "waiting" as "waiting" | "playing" | "ending" | "over",
    players: [] as (Member & Disc)[], // the first two attack the right goal
    ball: discAt(0, 0),
    score: [0, 0],
    msLeft: MATCH_MS,
  };
  #physics?: Physics;

  create(members: Member[]) {
    this.seats.close(members.map(({ user }) => user));
    this.state.players = members.map(({ user, name }, seat) => ({ user, name, ...kickOffSpot(seat) }));
    this.alarmAt = Date.now() + WAIT_MS;
  }

  join() {
    if (this.state.phase === "waiting" && this.online.length === this.seats.count) this.state.phase = "playing";
    if (this.state.phase === "playing") this.alarmAt = null;
  }

  leave() {
    steer(this.#me(), { x: 0, y: 0 });
    if (this.state.phase === "playing" && this.online.length === 0) this.alarmAt = Date.now() + WAIT_MS; // an empty room does not tick
  }

  view() { return this.state; }
  run = input(Stick, (stick) => steer(this.#me(), stick));

  kick = input(() => {
    const me = this.#me(), { ball } = this.asSeen(), gap = distance(me, ball);
    if (this.state.phase !== "playing" || gap > REACH || gap === 0) return;
    Object.assign(this.state.ball, { vx: KICK_SPEED * (ball.x - me.x) / gap, vy: KICK_SPEED * (ball.y - me.y) / gap });
  });

  tick(elapsed: number) {
    const { state } = this, { ball, players, score } = state;
    if (state.phase !== "playing") return;
    this.#physics ??= new Physics(ball, players);
    this.#physics.step(elapsed / 1000);
    state.msLeft -= elapsed;

    if (Math.abs(ball.x) > HALF_LENGTH - 2 * BALL_RADIUS && Math.abs(ball.y) < HALF_GOAL) {
      score[ball.x > 0 ? 0 : 1]++;
      Object.assign(ball, discAt(0, 0));
      players.forEach((player, seat) => Object.assign(player, kickOffSpot(seat)));
    }
    if (state.msLeft <= 0 || score.includes(WINNING_SCORE)) {
      state.phase = "ending";
      this.alarmAt = Date.now(); // an alarm runs after a commit, so no crash can change the result
    }
  }

  /** Ends a match that is decided, abandoned or missing a player, and later deletes it. */
  alarm() {
    const { phase, players, score } = this.state;
    if (phase === "over") return this.delete();
    if (score[0] > score[1]) this.post(Ladder).record(players.slice(0, 2), players.slice(2));
    if (score[1] > score[0]) this.post(Ladder).record(players.slice(2), players.slice(0, 2));
    this.post(Queue).noteEnd(this.id);
    this.state.phase = "over";
    this.alarmAt = Date.now() + WAIT_MS;
  }

  [Symbol.dispose]() { this.#physics?.free(); }
  #me() { return this.state.players.find(({ user }) => user === this.user)!; }
}
