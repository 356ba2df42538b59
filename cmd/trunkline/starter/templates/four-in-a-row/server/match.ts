import { Room, call, refuse, seats } from "@trunkline/rooms";
import { z } from "zod";
import { COMPUTER, THINK_MS, chooseColumn } from "./computer.ts";
import { type User, INVITE_MS, MAX_NAME_LENGTH, OLDEST_CLIENT, RESULT_MS, TURN_MS, VERSION, hasSpace, newGame, play, turnOf } from "./game.ts";

/** One game between two players, who find it with `match()` or through its link. */
export class Match extends Room {
  static optimistic = true; // players see a move before it is saved; remove this if your game reveals secrets or random draws
  static oldestClient = OLDEST_CLIENT;
  version = VERSION;
  seats = seats(2);
  state = newGame();

  view() {
    const players = this.state.players.map(({ user, name }) => ({ name, online: user === COMPUTER.user || this.online.includes(user) }));
    const timeLeft = (this.alarmAt ?? 0) - Date.now();
    return { ...this.state, players, seat: this.#seat(), timeLeft };
  }

  join() {
    if (this.#seat() < 0) this.#addPlayer({ user: this.user, name: this.userName });
  }

  leave() {
    if (this.state.players.length < 2) this.delete(); // the link still works, and opens a new room
  }

  /** Plays a move. `moves` is the number of moves so far, which makes it safe for a client to resend one. */
  drop = call(z.object({ column: z.int(), moves: z.int() }), ({ column, moves }) => {
    const game = this.state;
    if (game.result || game.players.length < 2) return refuse("not-running");
    if (this.#seat() !== turnOf(game) || moves !== game.moves) return refuse("not-your-turn");
    if (!hasSpace(game, column)) return refuse("no-space");

    play(game, column);
    this.#restartClock();
  });

  playComputer = call(() => {
    if (!this.seats.isOpen) return refuse("has-opponent");
    this.#addPlayer({ ...COMPUTER });
  });

  /** Shows a new nickname immediately. `this.userName` changes only when the client reconnects. */
  rename = call(z.string().trim().min(1).max(MAX_NAME_LENGTH), (name) => {
    this.state.players[this.#seat()].name = name;
  });

  alarm() {
    const game = this.state;
    if (game.result) return this.delete(); // the players have had time to see the result

    if (this.#isComputersTurn()) {
      play(game, chooseColumn(game));
    } else if (!this.#isEveryoneOutdated()) {
      game.result = "timeout";
      game.winner = 1 - turnOf(game);
    }
    this.#restartClock();
  }

  #addPlayer(player: User) {
    this.state.players.push(player);
    if (this.state.players.length < 2) return;

    this.seats.close(); // a player who reloads keeps the seat
    this.#restartClock();
  }

  #restartClock() { this.alarmAt = Date.now() + this.#timeLimit(); }

  #timeLimit() {
    if (this.state.result) return RESULT_MS;
    if (this.#isComputersTurn()) return THINK_MS;
    return this.state.moves === 0 && this.id.startsWith("invite-") ? INVITE_MS : TURN_MS;
  }

  #isComputersTurn() { return this.state.players[turnOf(this.state)].user === COMPUTER.user; }

  /** Whether every connected client is waiting for a new build, so that nobody can move. */
  #isEveryoneOutdated() {
    const versions = this.sessions.map(({ info }) => Number(info.version || VERSION));
    return versions.length > 0 && versions.every((version) => version < OLDEST_CLIENT || version > VERSION);
  }

  #seat() { return this.state.players.findIndex(({ user }) => user === this.user); }
}
