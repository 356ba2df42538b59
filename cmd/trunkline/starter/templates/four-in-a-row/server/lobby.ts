// The lobby lists the open matches, and gives out their seats. Its functions run one at a time, so no seat is given twice.
import { randomBytes } from "node:crypto";
import { Room, call, caller, refuse } from "@trunkline/rooms";
import { z } from "zod";
import { type Player, type User, VERSION } from "./game.ts";
import { Match } from "./match.ts";

type Listing = { id: string; region: string; players: Player[] };

/** How often the lobby pairs waiting players across regions. */
const PAIR_EVERY_MS = 5000;

export class Lobby extends Room {
  version = VERSION;
  state = { matches: [] as Listing[] };

  view() { return this.state; }

  join() {
    if (this.id) return refuse("only-one-lobby"); // each other ID would open another lobby
  }

  /** Returns the ID of the user's match. A user without one joins a waiting player in the same region, or else opens a new match. */
  find = call(() => {
    const own = this.#ownMatch();
    if (own) return own.id;

    const nearby = this.#waiting().find((match) => match.region === caller().region);
    return nearby ? this.#takeSeat(nearby, this.#player()) : this.#openMatch();
  });

  /** Takes the free seat of a particular match. It refuses if there is no such seat, or if the user already has a match. */
  sit = call(z.string(), (id) => {
    const match = this.#listing(id);
    const hasFreeSeat = match?.players.length === 1;
    if (!hasFreeSeat || this.#ownMatch()) return refuse("no-seat");

    this.#takeSeat(match, this.#player());
  });

  /** Pairs the players who found nobody in their own region. The later one of each pair moves to the earlier one's match. */
  alarm() {
    const waiting = this.#waiting();
    while (waiting.length >= 2) {
      const [kept, cancelled] = waiting.splice(0, 2);
      const { user, name } = cancelled.players[0];
      this.#takeSeat(kept, { user, name });
      this.unlist(cancelled.id);
      this.post(Match, cancelled.id).cancel();
    }

    const unpaired = this.state.matches.filter(({ players }) => players.length === 1);
    if (unpaired.length >= 2) this.alarmAt = Date.now() + PAIR_EVERY_MS; // a player who is away may come back
  }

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
    const { region } = caller();
    this.state.matches.push({ id, region, players: [{ ...this.#player(), online: true }] });
    this.post(Match, id, { region }).create(this.#player());
    this.alarmAt ??= Date.now() + PAIR_EVERY_MS;
    return id;
  }

  #takeSeat(match: Listing, player: User) {
    match.players.push({ ...player, online: true });
    this.post(Match, match.id).start(player);
    return match.id;
  }

  /** Returns the matches with only one player, who is online both there and in the lobby. */
  #waiting() {
    return this.state.matches.filter(({ players: [first, second] }) => !second && first.online && this.online.includes(first.user));
  }

  #player() {
    return { user: this.user, name: this.userName };
  }

  #listing(id: string) {
    return this.state.matches.find((match) => match.id === id);
  }

  #ownMatch() {
    return this.state.matches.find(({ players }) => players.some(({ user }) => user === this.user));
  }
}
