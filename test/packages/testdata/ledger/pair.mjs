import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { isRefusal } from "@trunkline/rooms/play";
import { COLUMNS, hasSpace, newGame, play, turnOf } from "../server/game.ts";
import { Bot } from "./bot.mjs";

/** @param {string} group @param {any[]} games */
export const playersOf = (group, games) => [new Pair(`${group}-pair`, games)];

/** Two players who play the starter's matches against each other, and check every view against the moves that they made. */
class Pair extends Bot {
  #games;
  #rooms = [];
  /** The expected state after each move so far, starting with the empty board. */
  #history;
  /** For each of #rooms, the number of moves up to its last acknowledged one. The match is optimistic, so later ones may be rolled back. */
  #committed;

  constructor(name, games) {
    super(name);
    this.#games = games;
  }

  async call() {
    if (!this.#rooms.length) await this.#findMatch();

    const before = this.#history.at(-1), after = structuredClone(before);
    const room = this.#rooms.find(({ state }) => state.seat === turnOf(before));
    const free = Array.from({ length: COLUMNS }, (_, x) => x).filter((x) => hasSpace(before, x));
    const column = free[Math.floor(Math.random() * free.length)];
    play(after, column);
    this.#history.push(after);
    try {
      await this.timed(room.drop({ column, moves: before.moves }));
    } catch (error) {
      if (isRefusal(error)) this.#noteCommitted(room, before.moves); // the room has run the call after all earlier moves
      // A finished match deletes itself, even if a player has yet to fetch the last reply.
      if (!after.result || error.outcome !== "unknown" || room.error?.code !== "deleted") throw error;
      this.leave();
      return this.call();
    }
    this.#noteCommitted(room, after.moves);
    if (after.result) this.leave();
  }

  leave() {
    for (const room of this.#rooms.splice(0)) void room.close();
  }

  async #findMatch() {
    this.#history = [newGame()];
    this.#committed = new Map();
    for (const game of this.#games) {
      let room = await this.timed(this.#search(game), "search");
      const [first = room] = this.#rooms;
      if (room.id !== first.id) { // one of them has failed over to another region, or the reservation has expired
        void room.close();
        room = game.match(first.id);
        await this.timed(room.joined, "join");
      }
      this.#rooms.push(this.watch("match", room, () => this.#history.at(-1).result && room.error.code === "deleted"));
      await this.timed(room.rename(this.name)); // the seat is final only after a commit
    }
    for (const room of this.#rooms) room.subscribe(() => this.#rooms.includes(room) && this.#checkView(room));
  }

  /** Bots can finish a match before its matchmaker learns that it is full, and are then offered their own match again. */
  async #search(game) {
    for (;;) {
      const room = await game.match.match(this.name);
      if (!room.state.moves) return room;
      await room.close();
      await sleep(500); // backoff
    }
  }

  #noteCommitted(room, moves) {
    this.#committed.set(room, moves);
    this.#checkView(room);
  }

  #checkView(room) {
    const { moves, columns } = room.state, committed = this.#committed.get(room) ?? 0;
    if (moves < committed) this.report(`lost: move ${committed} of match:${room.id}`);
    if (!isDeepStrictEqual(columns, this.#history[moves]?.columns)) this.report(`wrong board: match:${room.id} has ${JSON.stringify(columns)}`);
  }
}
