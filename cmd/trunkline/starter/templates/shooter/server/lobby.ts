import { randomBytes } from "node:crypto";
import { CloseError, type Handlers } from "@trunkline/backend";
import { SEATS, regionOf } from "./state.ts";

/** What a match posts to the lobby: whether it takes more players, and all its players. Posts arrive in order, so the last one is true. */
export type Report = { open: boolean; users: string[] };

/** A hold keeps a seat for a player who is on her way to a match. */
type Hold = { user: string; match: string; until: number };
const HOLD_MS = 10_000;

/** The lobby's state. `users` has the players of each open match, and `holds` the seats that are kept for players on their way. */
type Lobby = { users: Record<string, string[]>; holds: Hold[] };

/** Returns the users who have or hold a seat, for each match. */
function takenSeats({ users, holds }: Lobby) {
  const seats = new Map(Object.entries(users).map(([match, players]) => [match, new Set(players)]));
  for (const { user, match } of holds) {
    const taken = seats.get(match) ?? new Set<string>();
    taken.add(user);
    seats.set(match, taken);
  }
  return [...seats].map(([match, taken]) => ({ match, taken }));
}

/** Returns the user's own match, or else the fullest one of the region that has a seat, or else the name for a new one. */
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
    if (room.name !== "lobby") throw new CloseError(4600, "There is only one lobby"); // "lobby:2" has this kind too, and would be stored
    room.data = room.saved ? JSON.parse(String(room.saved)) : { users: {}, holds: [] };
  },

  save: (room) => JSON.stringify(room.data),

  /** Picks a match of the player's region, holds a seat there, and responds with its name. A new match opens near its first player. */
  message({ data }, session) {
    const { user } = session;
    const region = session.info.region.slice(0, 40); // it becomes part of a room name

    // Drop the expired holds on seats, and the player's own too, because an invited friend may have taken that seat.
    data.holds = data.holds.filter((hold) => hold.until > Date.now() && hold.user !== user);

    const match = findMatch(data, user, region);
    data.holds.push({ user, match, until: Date.now() + HOLD_MS });
    session.send(match);
  },

  /** Stores the players that a match has posted, or unlists a closed or empty match. It drops the seat holds that are no longer needed. */
  post({ data }, message, { from }) {
    const { open, users }: Report = JSON.parse(String(message));

    // Drop the hold on a seat when its player has arrived, or when its match has closed.
    const hasEnded = ({ user, match }: Hold) => match === from && (!open || users.includes(user));
    data.holds = data.holds.filter((hold) => !hasEnded(hold));

    if (open && users.length > 0) data.users[from] = users;
    else delete data.users[from];
  },
};
