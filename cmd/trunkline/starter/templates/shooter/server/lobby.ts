import { randomBytes } from "node:crypto";
import { CloseError, type Handlers } from "@trunkline/backend";
import { SEATS, regionOf } from "./state.ts";

/** What a match posts when its players change. Posts arrive in order, so the last one is the truth. */
export type Report = { open: boolean; users: string[] };

/** `users` has the players of each open match. `holds` keeps a seat for each player who is on her way to one. */
type Lobby = { users: Record<string, string[]>; holds: { user: string; match: string; until: number }[] };
const HOLD_MS = 10_000;

/** Returns the user's own match, or else the fullest one of the region that has a seat, or else the name for a new one. */
function findMatch({ users, holds }: Lobby, user: string, region: string) {
  const seated = new Map(Object.entries(users).map(([match, taken]) => [match, new Set(taken)]));
  for (const hold of holds) seated.set(hold.match, (seated.get(hold.match) ?? new Set<string>()).add(hold.user));
  const free = [...seated].filter(([match, taken]) => regionOf(match) === region && taken.size < SEATS);
  const best = [...seated].find(([, taken]) => taken.has(user)) ?? free.sort(([, a], [, b]) => b.size - a.size)[0];
  return best?.[0] ?? `match:${randomBytes(5).toString("hex")}-${region}`;
}

export const lobby: Handlers<Lobby> = {
  load(room) {
    if (room.name !== "lobby") throw new CloseError(4600, "There is only one lobby"); // "lobby:2" has this kind too, and would be stored
    room.data = room.saved ? JSON.parse(String(room.saved)) : { users: {}, holds: [] };
  },
  save: (room) => JSON.stringify(room.data),
  /** A player sends her region, and gets the name of a match. */
  message({ data }, session, message) {
    const { user } = session, region = String(message).replace(/[^\w.-]/g, "").slice(0, 40);
    data.holds = data.holds.filter((hold) => hold.until > Date.now() && hold.user !== user); // an invited friend may have taken her seat
    const match = findMatch(data, user, region);
    data.holds.push({ user, match, until: Date.now() + HOLD_MS });
    session.send(match);
  },
  post({ data }, message, { from }) {
    const { open, users }: Report = JSON.parse(String(message));
    data.holds = data.holds.filter(({ user, match }) => match !== from || open && !users.includes(user));
    if (open && users.length > 0) data.users[from] = users;
    else delete data.users[from];
  },
};
