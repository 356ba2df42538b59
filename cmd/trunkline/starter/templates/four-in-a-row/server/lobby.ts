// The lobby lists the open matches, and gives out their seats. Its functions run one at a time, so no seat is given twice.
import { randomBytes } from "node:crypto";
import { Room, call, refuse } from "@trunkline/rooms";
import { z } from "zod";
import { type Player, VERSION } from "./game.ts";
import { Match } from "./match.ts";

type Listing = { id: string; players: Player[] };

export class Lobby extends Room {
  version = VERSION;
  state = { matches: [] as Listing[] };

  view() { return this.state; }

  join() {
    if (this.id) return refuse("only-one-lobby"); // each other ID would open another lobby
  }

  /** Returns the ID of the user's match. A user without one joins a player who waits, or else opens a new match. */
  find = call(() => {
    const own = this.#ownMatch();
    if (own) return own.id;

    const free = this.state.matches.find((match) => this.#awaitsOpponent(match));
    return free ? this.#takeSeat(free) : this.#openMatch();
  });

  /** Takes the free seat of a particular match. It refuses if there is no such seat, or if the user already has a match. */
  sit = call(z.string(), (id) => {
    const match = this.#listing(id);
    const hasFreeSeat = match?.players.length === 1;
    if (!hasFreeSeat || this.#ownMatch()) return refuse("no-seat");

    this.#takeSeat(match);
  });

  // Matches post to `setOnline` when a player comes or goes, and to `unlist` when they end. Pages cannot reach these, as they are no calls.
  setOnline(id: string, user: string, online: boolean) {
    const player = this.#listing(id)?.players.find((player) => player.user === user);
    if (player) player.online = online;
  }

  unlist(id: string) {
    this.state.matches = this.state.matches.filter((match) => match.id !== id);
  }

  #openMatch() {
    const id = randomBytes(5).toString("hex");
    this.state.matches.push({ id, players: [{ ...this.#caller(), online: true }] });
    this.post(Match, id).create(this.#caller());
    return id;
  }

  #takeSeat(match: Listing) {
    match.players.push({ ...this.#caller(), online: true });
    this.post(Match, match.id).start(this.#caller());
    return match.id;
  }

  /** Reports whether a match has only one player, who is online both there and in the lobby. */
  #awaitsOpponent({ players: [first, second] }: Listing) {
    return !second && first.online && this.online.includes(first.user);
  }

  #caller() {
    return { user: this.user, name: this.userName };
  }

  #listing(id: string) {
    return this.state.matches.find((match) => match.id === id);
  }

  #ownMatch() {
    return this.state.matches.find(({ players }) => players.some(({ user }) => user === this.user));
  }
}
