import { z } from "zod";
import { RealtimeRoom, Room, input, seats } from "../../rooms/server/rooms.js";
import { PELLETS, RATE, SEATS, addScore, eat, move, newBlob, spot } from "./rules.js";
/** @import { Blob, Point, Score } from "./rules.js" */

const axis = z.int().min(-100).max(100);

export class Scores extends Room {
  state = { top: /** @type {Score[]} */ ([]) };
  view() { return this.state.top; }
  /** @param {Score} score */
  add(score) { this.state.top = addScore(this.state.top, score); }
}

export class Arena extends RealtimeRoom {
  tickEvery = 1000 / RATE;
  seats = seats(SEATS);
  state = { tick: 0, blobs: /** @type {Record<string, Blob>} */ ({}), pellets: Array.from({ length: PELLETS }, spot) };

  join() { this.state.blobs[this.user] = newBlob(this.userName); }
  leave() {
    const { name, mass } = this.state.blobs[this.user];
    delete this.state.blobs[this.user];
    this.post(Scores).add({ name, mass });
  }
  steer = input(z.object({ dx: axis, dy: axis }), (controls) => move(this.state.blobs[this.user], controls));
  tick() {
    eat(Object.values(this.state.blobs), this.state.pellets, (score) => this.post(Scores).add(score));
    this.state.tick++;
  }
  /** @returns {{ tick: number, blobs: Record<string, Blob>, pellets: (Point | null)[] }} */
  view() { return this.state; }
}

export const rooms = { scores: Scores, arena: Arena };
