import { Room, call, refuse } from "@trunkline/rooms";
import { z } from "zod";
import { type User, RESULT_MS, TURN_MS, VERSION, hasSpace, newGame, play, turnOf } from "./game.ts";
import { Lobby } from "./lobby.ts";

export class Match extends Room {
  version = VERSION;
  state = newGame();

  view() {
    const players = this.state.players.map((player) => ({ ...player, online: this.online.includes(player.user) }));
    return { ...this.state, players, seat: this.#seat(), timeLeft: (this.alarmAt ?? 0) - Date.now() };
  }

  /** `moves` counts the moves before this one, so that a page can safely repeat its last move after a reload. */
  drop = call(z.object({ column: z.int(), moves: z.int() }), ({ column, moves }) => {
    const game = this.state;
    if (game.result || game.players.length < 2) return refuse("not-running");
    if (this.#seat() !== turnOf(game) || moves !== game.moves) return refuse("not-your-turn");
    if (!hasSpace(game, column)) return refuse("no-space");
    const result = play(game, column);
    if (result) this.#end(result);
    else this.#restartClock();
  });

  // The lobby posts to these two methods. A match exists only after `create`.
  create(first: User) {
    this.state.players.push(first);
    this.#restartClock();
  }

  start(second: User) {
    if (this.state.result) return refuse("abandoned");
    this.state.players.push(second);
    this.#restartClock();
  }

  join() { this.post(Lobby).setOnline(this.id, this.user, true); }
  leave() {
    this.post(Lobby).setOnline(this.id, this.user, false);
    if (this.#seat() === 0 && this.state.players.length === 1 && !this.state.result) this.#restartClock(); // she may only be reloading
  }

  alarm() {
    const { players, result } = this.state;
    if (result) this.delete();
    else if (this.#isWaiting()) this.#restartClock();
    else this.#end(players.length === 2 ? `${players[1 - turnOf(this.state)].name} wins on time` : "Abandoned");
  }

  /** No time runs out while the first player waits for an opponent, or while all pages wait for their update after a deploy. */
  #isWaiting() {
    if (this.state.players.length === 1) return this.online.includes(this.state.players[0].user);
    return this.sessions.length > 0 && this.sessions.every(({ info }) => info.version && info.version !== String(VERSION));
  }

  #end(result: string) {
    this.state.result = result;
    this.alarmAt = Date.now() + RESULT_MS;
    this.post(Lobby).unlist(this.id);
  }

  #restartClock() { this.alarmAt = Date.now() + TURN_MS; }
  #seat() { return this.state.players.findIndex(({ user }) => user === this.user); }
}
