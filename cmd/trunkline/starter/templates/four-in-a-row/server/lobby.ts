import { randomBytes } from "node:crypto";
import { type Handlers, type Room, fetchRoom } from "@trunkline/backend";
import { type LobbyView, type Player, VERSION } from "./game.ts";
import { decode, encode, migrateLobby } from "./saved.ts";

/** A match's whole listing, which has no players once it is over. The match's epoch and its count of reports give the order. */
export type Report = { id: string; players: Player[]; epoch: string; count: number; newcomer?: string };
export type Matches = Record<string, Report & { expires?: number; held?: { user: string; until: number } }>;
type Lobby = { matches: Matches };
const HOLD_MS = 5000, FORGET_MS = 600_000; // the token of a delayed report expires before the lobby forgets its match

/** "refused" means that the newcomer has another match. A report that has "failed" may still have arrived. */
export async function sendReport(report: Report) {
  const { NODE_URL: url = "", APP_SECRET: secret = "", APP_ID: app } = process.env;
  const request = { method: "POST", body: JSON.stringify(report), signal: AbortSignal.timeout(2000) };
  const response = await fetchRoom({ url, secret, app }, "lobby", "/", request).catch(() => undefined);
  if (response?.status === 409) return "refused";
  return response?.ok ? "saved" : "failed";
}

const matchOf = (matches: Matches, user?: string) => Object.values(matches).find(({ players }) => players.some((p) => p.user === user));

export function record(matches: Matches, report: Report) {
  const old = matches[report.id];
  if (old && (old.epoch === report.epoch ? old.count >= report.count : BigInt(old.epoch) > BigInt(report.epoch))) return;
  const stays = report.players.length > 0 && !report.newcomer; // a match that crashes while it seats a newcomer may never report again
  matches[report.id] = { ...report, held: old?.held, expires: stays ? undefined : Date.now() + FORGET_MS };
}

/** Returns the player's own match, or else holds a free seat for her, or else lists a new match until that reports itself. */
export function find(matches: Matches, player: Player) {
  const own = matchOf(matches, player.user);
  if (own) return own.id;
  const waiting = Object.values(matches).filter(({ players }) => players.length === 1 && players[0].online);
  const open = waiting.find(({ held }) => held?.user === player.user) ?? waiting.find(({ held }) => !held || held.until < Date.now());
  const id = open?.id ?? `m${randomBytes(5).toString("hex")}`;
  if (!open) matches[id] = { id, players: [player], epoch: "0", count: 0, expires: Date.now() + HOLD_MS };
  else if (open.held?.user !== player.user) open.held = { user: player.user, until: Date.now() + HOLD_MS };
  return id;
}

const view = (room: Room<Lobby>, found?: string) => JSON.stringify({
  version: VERSION,
  matches: Object.values(room.data.matches).filter(({ players }) => players.length).map(({ id, players }) => ({ id, players })),
  found,
} satisfies LobbyView);

function update(room: Room<Lobby>) {
  const { matches } = room.data;
  for (const { id, expires = Infinity } of Object.values(matches)) if (expires <= Date.now()) delete matches[id];
  const next = Object.values(matches).reduce((time, { expires = Infinity }) => Math.min(time, expires), Infinity);
  room.setAlarm(next < Infinity ? next : null);
  room.broadcast(view(room));
}

export const lobby: Handlers<Lobby> = {
  load: (room) => room.data = room.saved ? decode(room.saved, migrateLobby) : { matches: {} },
  save: (room) => encode(room.data),
  join: (room, session) => session.send(view(room)),
  message(room, session) {
    session.send(view(room, find(room.data.matches, { user: session.user, name: session.name, online: true })));
    update(room);
  },
  async request(room, request, caller) {
    if (!caller.server) return new Response("Only matches may report", { status: 403 });
    const report: Report = await request.json();
    const own = matchOf(room.data.matches, report.newcomer);
    if (own && own.id !== report.id) return new Response("The newcomer has another match", { status: 409 });
    record(room.data.matches, report);
    update(room);
    return new Response(null, { status: 204 });
  },
  alarm: update,
};
