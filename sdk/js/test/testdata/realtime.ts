// Each line with a comment "error:" must fail with that text.

import { RealtimeRoom, Room, call, input, lagCompensation, seats, spectators } from "@trunkline/rooms";
import { connect, networkOf, smooth, watchRoom } from "@trunkline/rooms/play";
import { z } from "zod";

type Blob = { x: number; y: number };
const Stick = z.object({ dx: z.number(), dy: z.number() });
const move = (blob: Blob, { dx }: z.infer<typeof Stick>) => void (blob.x += dx);

class Scores extends Room {
  state = { top: [] as number[] };
  add(score: number) { this.state.top.push(score); }
}

class Arena extends RealtimeRoom {
  tickEvery = 50;
  seats = seats(16);
  spectators = spectators(() => this.state.mode === "open");
  decimals = { x: 1 };
  state = { blobs: {} as Record<string, Blob>, mode: this.seats.key };
  steer = input(Stick, (stick) => move(this.state.blobs[this.user], stick));
  jump = input(() => this.seats.close());
  asSeen = lagCompensation({ interpolate: ["x", "y"] });
  poke = input(z.string(), (user) => {
    this.state.blobs[user].x = this.asSeen().blobs[user].x;
    this.asSeen().blobs[user].x = 0; // error: read-only property
    return this.asSeen().blobs[user].z; // error: Property 'z' does not exist
  });
  buy = call(z.string(), (skin) => skin.length);
  tick() { this.post(Scores).add(1); }
  [Symbol.dispose]() {}
  view() { return this.state; }
}

const game = await connect<{ arena: typeof Arena; scores: typeof Scores }>({ unreliable: false });
const arena = await game.arena.match("teams"), other = game.arena(arena.id);
const frame = smooth(arena, { interpolate: ["x", "y"], own: (view) => view.blobs[game.user], predict: { steer: move } });
export const x: number | undefined = frame(0, { steer: { dx: 1, dy: 0 } })?.blobs.ann.x, length: number = await other.buy("red");
export const rtt: number = networkOf(arena).rtt;
arena.steer({ dx: 1, dy: 0 });
arena.jump();
smooth(other)(0);
const watched = game.arena.spectate(arena.id);
export const modes: (string | undefined)[] = [smooth(watched)(0)?.mode, watchRoom(game.arena.spectate, arena.id).get().state?.mode];

game.scores.spectate(); // error: Property 'spectate' does not exist
watched.buy("red"); // error: Property 'buy' does not exist
watched.jump(); // error: Property 'jump' does not exist
game.scores.match(); // error: Property 'match' does not exist
arena.steer({ dx: "1", dy: 0 }); // error: not assignable to type 'number'
frame(0, { buy: "red" }); // error: 'buy' does not exist
smooth(arena, { own: (view) => view.blobs.ann, predict: { steer: (blob) => blob.z } }); // error: Property 'z' does not exist
