import { Room, call, refuse } from "@trunkline/rooms";
import { z } from "zod";
import { type User, INVITE_MS, RESULT_MS, TURN_MS, VERSION, hasSpace, newGame, play, turnOf } from "./game.ts";
import { Lobby } from "./lobby.ts";

/** One game between two players. Everyone else who joins the room watches. */
export class Match extends Room {
  static optimistic = true; // players see a move before it is saved; remove this if your game reveals secrets or random draws
  version = VERSION;
  state = newGame();

  view() {
    const players = this.state.players.map((player) => ({ ...player, online: this.online.includes(player.user) }));
    const timeLeft = (this.alarmAt ?? 0) - Date.now();
    return { ...this.state, players, seat: this.#seat(), timeLeft };
  }

  /** Makes a move, and ends the match or restarts the clock. `moves` counts the earlier moves, so that a page can safely repeat one. */
  drop = call(z.object({ column: z.int(), moves: z.int() }), ({ column, moves }) => {
    const game = this.state;
    if (game.result || game.players.length < 2) return refuse("not-running");
    if (this.#seat() !== turnOf(game) || moves !== game.moves) return refuse("not-your-turn");
    if (!hasSpace(game, column)) return refuse("no-space");

    const result = play(game, column);
    if (result) this.#end(result);
    else this.#restartClock();
  });

  // The lobby posts the first player to `create` and the second to `start`. Both restart the clock. A match exists only after `create`.
  create(first: User, byInvitation = false) {
    this.state.byInvitation = byInvitation;
    this.state.players.push(first);
    this.#restartClock();
  }

  start(second: User) {
    if (this.state.result) return refuse("abandoned");

    this.state.players.push(second);
    this.#restartClock();
  }

  rename({ user, name }: User) {
    const player = this.state.players.find((player) => player.user === user);
    if (player) player.name = name;
  }

  cancel() { this.delete(); } // the only player has moved to another match

  join() { this.post(Lobby).setOnline(this.id, this.user, true); }

  leave() {
    this.post(Lobby).setOnline(this.id, this.user, false);

    const awaitsOpponent = this.state.players.length === 1 && !this.state.result;
    if (awaitsOpponent && this.#seat() === 0) this.#restartClock(); // the only player may just be reloading her page
  }

  alarm() {
    const { players, result } = this.state;
    if (result) {
      this.delete(); // the players have had time to see the result
    } else if (this.#isWaiting()) {
      this.#restartClock();
    } else if (players.length === 2) {
      const winner = players[1 - turnOf(this.state)];
      this.#end(`${winner.name} wins on time`);
    } else {
      this.#end("Abandoned");
    }
  }

  /** Reports whether no time may run out: the only player is online and awaits an opponent, or all connected pages have another version. */
  #isWaiting() {
    if (this.state.players.length === 1) return this.online.includes(this.state.players[0].user);

    const outdated = this.sessions.filter(({ info }) => info.version && info.version !== String(VERSION));
    return outdated.length > 0 && outdated.length === this.sessions.length;
  }

  #end(result: string) {
    this.state.result = result;
    this.alarmAt = Date.now() + RESULT_MS;
    this.post(Lobby).unlist(this.id);
  }

  #restartClock() {
    const { byInvitation, moves } = this.state;
    this.alarmAt = Date.now() + (byInvitation && moves === 0 ? INVITE_MS : TURN_MS);
  }

  /** Returns the user's seat, or -1 for a spectator. */
  #seat() { return this.state.players.findIndex(({ user }) => user === this.user); }
}
