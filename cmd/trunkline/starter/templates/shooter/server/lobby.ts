import { randomBytes } from "node:crypto";
import { CloseError, type Handlers } from "@trunkline/backend";
import { SEATS, regionOf } from "./state.ts";

/** A match's report to the lobby: whether it accepts more players, and who is in it. Posts arrive in order, so the latest one wins. */
export type Report = { open: boolean; users: string[] };

/** Reserves a seat for a player who is about to join a match. */
type Hold = { user: string; match: string; until: number };
const HOLD_MS = 10_000;

/** The lobby's state: the players in each open match, and the reserved seats. */
type Lobby = { users: Record<string, string[]>; holds: Hold[] };

/** Returns the users who occupy or have reserved a seat in each match. */
function takenSeats({ users, holds }: Lobby) {
  const seats = new Map(Object.entries(users).map(([match, players]) => [match, new Set(players)]));
  for (const { user, match } of holds) {
    const taken = seats.get(match) ?? new Set<string>();
    taken.add(user);
    seats.set(match, taken);
  }
  return [...seats].map(([match, taken]) => ({ match, taken }));
}

/** Returns the user's current match, or else the region's fullest match with a free seat, or else a name for a new one. */
function findMatch(state: Lobby, user: string, region: string) {
  const matches = takenSeats(state);
  const own = matches.find(({ taken }) => taken.has(user));
  if (own) return own.match;

  const free = matches.filter(({ match, taken }) => regionOf(match) === region && taken.size < SEATS);
  const [fullest] = free.sort((a, b) => b.taken.size - a.taken.size);
  if (fullest) return fullest.match;

  return `match:${randomBytes(5).toString("hex")}-${region}`;
}

export const lobby: Handlers<Lobby> = {
  load(room) {
    if (room.name !== "lobby") throw new CloseError(4600, "There is only one lobby"); // "lobby:2" is the same kind, and would be stored
    room.data = room.saved ? JSON.parse(String(room.saved)) : { users: {}, holds: [] };
  },

  save: (room) => JSON.stringify(room.data),

  /** Picks a match in the player's region, reserves a seat, and replies with its name. A new match opens near its first player. */
  message({ data }, session) {
    const { user } = session;
    const region = session.info.region.slice(0, 40); // it becomes part of a room name

    // Drop expired holds. Drop the player's own too, because an invited friend may have taken that seat.
    data.holds = data.holds.filter((hold) => hold.until > Date.now() && hold.user !== user);

    const match = findMatch(data, user, region);
    data.holds.push({ user, match, until: Date.now() + HOLD_MS });
    session.send(match);
  },

  /** Records a match's players, or unlists the match if it is closed or empty. */
  post({ data }, message, { from }) {
    const { open, users }: Report = JSON.parse(String(message));

    // Release a hold once its player has joined or its match has closed.
    const hasEnded = ({ user, match }: Hold) => match === from && (!open || users.includes(user));
    data.holds = data.holds.filter((hold) => !hasEnded(hold));

    if (open && users.length > 0) data.users[from] = users;
    else delete data.users[from];
  },
};
