// The lobby lists open matches and does the matchmaking. Its functions run one at a time, so no seat is assigned twice.
import { randomBytes } from "node:crypto";
import { Room, call, caller, refuse } from "@trunkline/rooms";
import { z } from "zod";
import { type Player, type User, MAX_NAME_LENGTH, VERSION } from "./game.ts";
import { Match } from "./match.ts";

/** A `reserved` match holds its free seat for whoever has the invite link. */
type Listing = { id: string; region: string; players: Player[]; reserved?: boolean };

/** How often the lobby pairs waiting players across regions. */
const PAIR_EVERY_MS = 5000;

/** The part of the view that is the same for all users. `invitations` has each reserved match by its host. */
type Directory = { listed: readonly Listing[]; invitations: Map<string, Listing> };

const directories = new WeakMap<Listing[], Directory>();

/** Computes the directory once per change. Only for `view`, where the state is immutable and a changed list is a new array. */
function directoryOf(matches: Listing[]) {
  if (!directories.has(matches)) {
    const listed = Object.freeze(matches.filter((match) => !match.reserved)); // frozen, so it is also compared and serialized once
    const invitations = new Map(matches.filter((match) => match.reserved).map((match) => [match.players[0].user, match]));
    directories.set(matches, { listed, invitations });
  }
  return directories.get(matches)!;
}

export class Lobby extends Room {
  version = VERSION;
  state = { matches: [] as Listing[], newNames: {} as Record<string, string> };

  view() {
    const { listed, invitations } = directoryOf(this.state.matches);
    const own = invitations.get(this.user); // hidden from other users, because knowing the ID is enough to join
    return { matches: own ? [...listed, own] : listed, name: this.#player().name };
  }

  join() {
    if (this.id) return refuse("only-one-lobby"); // any other ID would create a second lobby
  }

  leave() { delete this.state.newNames[this.user]; } // the user's next token carries the new name

  /** Returns the user's match ID. Cancels an unused invitation, then joins a player in the same region or opens a new match. */
  find = call(() => {
    const own = this.#ownMatch();
    if (own && !own.reserved) return own.id;
    if (own) this.#cancel(own);

    const nearby = this.#waiting().find((match) => match.region === caller().region);
    return nearby ? this.#takeSeat(nearby, this.#player()) : this.#openMatch();
  });

  /** Like `find`, but opens a private match that can be joined only through its link. */
  invite = call(() => {
    const own = this.#ownMatch();
    if (own?.reserved || own?.players.length === 2) return own.id;
    if (own) this.#cancel(own);

    return this.#openMatch({ reserved: true });
  }, { rateLimit: { calls: 5, per: 60_000 } }); // otherwise, alternating with `find` could create unlimited rooms

  /** Takes the free seat in a specific match, unless the user already has an opponent. */
  sit = call(z.string(), (id) => {
    const match = this.#listing(id), own = this.#ownMatch();
    if (match?.players.length !== 1 || own?.id === id || own?.players.length === 2) return refuse("no-seat");
    if (own) this.#cancel(own);

    this.#takeSeat(match, this.#player());
  });

  /** Shows a new nickname immediately. `this.userName` changes only when the client reconnects. */
  rename = call(z.string().trim().min(1).max(MAX_NAME_LENGTH), (name) => {
    this.state.newNames[this.user] = name;

    const own = this.#ownMatch();
    if (!own) return;
    own.players.find(({ user }) => user === this.user)!.name = name;
    this.post(Match, own.id).rename(this.#player());
  });

  /** Pairs up players who found no opponent in their own region. The later player moves to the earlier one's match. */
  alarm() {
    const waiting = this.#waiting();
    while (waiting.length >= 2) {
      const [kept, cancelled] = waiting.splice(0, 2);
      const { user, name } = cancelled.players[0];
      this.#takeSeat(kept, { user, name });
      this.#cancel(cancelled);
    }

    if (this.#unpaired().length >= 2) this.alarmAt = Date.now() + PAIR_EVERY_MS; // a player who is away may come back
  }

  // A match posts to `setOnline` when a player joins or leaves, and to `unlist` when it ends. Clients can reach only calls, not methods.
  setOnline(id: string, user: string, online: boolean) {
    const player = this.#listing(id)?.players.find((player) => player.user === user);
    if (player) player.online = online;
  }

  unlist(id: string) {
    this.state.matches = this.state.matches.filter((match) => match.id !== id);
  }

  #openMatch({ reserved = false } = {}) {
    const id = randomBytes(5).toString("hex");
    const { region } = caller();
    this.state.matches.push({ id, region, reserved, players: [{ ...this.#player(), online: true }] });
    this.post(Match, id, { region }).create(this.#player(), reserved);
    this.alarmAt ??= Date.now() + PAIR_EVERY_MS;
    return id;
  }

  #takeSeat(match: Listing, player: User) {
    match.players.push({ ...player, online: true });
    match.reserved = false;
    this.post(Match, match.id).start(player);
    return match.id;
  }

  #cancel({ id }: Listing) {
    this.unlist(id);
    this.post(Match, id).cancel();
  }

  #unpaired() {
    return this.state.matches.filter(({ players, reserved }) => players.length === 1 && !reserved);
  }

  /** Returns the unpaired matches whose player is online in both the match and the lobby. */
  #waiting() {
    return this.#unpaired().filter(({ players: [first] }) => first.online && this.online.includes(first.user));
  }

  #player() {
    return { user: this.user, name: this.state.newNames[this.user] ?? this.userName };
  }

  #listing(id: string) {
    return this.state.matches.find((match) => match.id === id);
  }

  #ownMatch() {
    return this.state.matches.find(({ players }) => players.some(({ user }) => user === this.user));
  }
}
