// The lobby gives out all seats, one message at a time. So no seat is given twice, and each user has one open match.
import { randomBytes } from "node:crypto";
import { CloseError, type Handlers, type Room } from "@trunkline/backend";
import { type Listing, type LobbyView, type Report, type User, VERSION } from "./game.ts";
import { decode, encode, migrateLobby } from "./saved.ts";

type Lobby = { matches: Listing[] };

const view = (room: Room<Lobby>, found?: string) => JSON.stringify({ ...room.data, version: VERSION, found } satisfies LobbyView);

/** Seats a user in the given match, or else in a new one. */
function seat(room: Room<Lobby>, { user, name }: User, match: Listing = { id: `match:${randomBytes(5).toString("hex")}`, players: [] }) {
  if (match.players.length === 0) room.data.matches.push(match);
  match.players.push({ user, name, online: true });
  room.post(match.id, JSON.stringify(match.players));
  room.broadcast(view(room));
  return match;
}

export const lobby: Handlers<Lobby> = {
  load(room) {
    if (room.name !== "lobby") throw new CloseError(4600, "There is only one lobby"); // "lobby:2" has this kind too
    room.data = room.saved ? decode(room.saved, migrateLobby) : { matches: [] };
  },
  save: (room) => encode(room.data),
  join: (room, session) => session.send(view(room)),
  message(room, session, message) {
    const wish = String(message); // "find", or the ID of a match
    const own = room.data.matches.find(({ players }) => players.some(({ user }) => user === session.user));
    const free = room.data.matches.find(({ id, players }) => players.length === 1 && (wish === "find" ? players[0].online : wish === id));
    if (wish === "find") session.send(view(room, (own ?? seat(room, session, free)).id));
    else if (free && !own) seat(room, session, free);
  },
  post(room, data, { from }) {
    const { over, away }: Report = JSON.parse(String(data));
    if (over) room.data.matches = room.data.matches.filter(({ id }) => id !== from);
    for (const player of room.data.matches.find(({ id }) => id === from)?.players ?? []) player.online = !away.includes(player.user);
    room.broadcast(view(room));
  },
};
