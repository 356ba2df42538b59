// The lobby lists the open matches, and gives out their seats. Its functions run one at a time, so no seat is given twice.
import { randomBytes } from "node:crypto";
import { Room, call, caller, refuse } from "@trunkline/rooms";
import { z } from "zod";
import { type Player, type User, MAX_NAME_LENGTH, VERSION } from "./game.ts";
import { Match } from "./match.ts";

/** A match is `reserved` while its free seat is for whoever has the invite link. */
type Listing = { id: string; region: string; players: Player[]; reserved?: boolean };

/** How often the lobby pairs waiting players across regions. */
const PAIR_EVERY_MS = 5000;

export class Lobby extends Room {
  version = VERSION;
  state = { matches: [] as Listing[], newNames: {} as Record<string, string> };

  view() {
    const own = this.#ownMatch();
    const matches = this.state.matches.filter((match) => !match.reserved || match.id === own?.id); // the ID is the invitation
    return { matches, name: this.#player().name };
  }

  join() {
    if (this.id) return refuse("only-one-lobby"); // each other ID would open another lobby
  }

  leave() { delete this.state.newNames[this.user]; } // the user's next connection has the name in its login

  /** Returns the ID of the user's match. It drops an unused invitation, and joins a player in the same region or opens a match. */
  find = call(() => {
    const own = this.#ownMatch();
    if (own && !own.reserved) return own.id;
    if (own) this.#cancel(own);

    const nearby = this.#waiting().find((match) => match.region === caller().region);
    return nearby ? this.#takeSeat(nearby, this.#player()) : this.#openMatch();
  });

  /** Like `find`, but opens a match that only its link leads to. */
  invite = call(() => {
    const own = this.#ownMatch();
    if (own?.reserved || own?.players.length === 2) return own.id;
    if (own) this.#cancel(own);

    return this.#openMatch({ reserved: true });
  }, { rateLimit: { calls: 5, per: 60_000 } }); // alternating with `find` would otherwise open rooms without limit

  /** Takes the free seat of a particular match, unless the user already has an opponent. */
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

  /** Pairs the players who found nobody in their own region. The later one of each pair moves to the earlier one's match. */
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

  // Matches post to `setOnline` when a player comes or goes, and to `unlist` when they end. Pages cannot reach these, as they are no calls.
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

  /** Returns the unpaired matches whose player is online both there and in the lobby. */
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
