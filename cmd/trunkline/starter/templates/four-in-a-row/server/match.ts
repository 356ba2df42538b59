import { Room, call, refuse } from "@trunkline/rooms";
import { z } from "zod";
import { type User, INVITE_MS, RESULT_MS, TURN_MS, VERSION, hasSpace, newGame, play, turnOf } from "./game.ts";
import { Lobby } from "./lobby.ts";

/** One game between two players. Anyone else who joins is a spectator. */
export class Match extends Room {
  static optimistic = true; // players see a move before it is saved; remove this if your game reveals secrets or random draws
  version = VERSION;
  state = newGame();

  view() {
    const players = this.state.players.map((player) => ({ ...player, online: this.online.includes(player.user) }));
    const timeLeft = (this.alarmAt ?? 0) - Date.now();
    return { ...this.state, players, seat: this.#seat(), timeLeft };
  }

  /** Plays a move. `moves` is the number of moves so far, which makes it safe for a client to resend one. */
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

  cancel() { this.delete(); } // the only player moved to another match

  join() { this.post(Lobby).setOnline(this.id, this.user, true); }

  leave() {
    this.post(Lobby).setOnline(this.id, this.user, false);

    const awaitsOpponent = this.state.players.length === 1 && !this.state.result;
    if (awaitsOpponent && this.#seat() === 0) this.#restartClock(); // the only player may just be reloading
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

  /** Whether the clock must not run out: the only player is online and waiting for an opponent, or every connected client is outdated. */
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
