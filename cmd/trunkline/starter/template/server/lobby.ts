import { randomBytes } from "node:crypto";
import { type Handlers, type Room, fetchRoom } from "@trunkline/backend";
import type { LobbyView, Player } from "./game.ts";

/** A match's whole listing, which has no players once it is over. The match's epoch and its count of reports give the order. */
export type Report = { id: string; players: Player[]; epoch: string; count: number };
export type Lobby = Record<string, Report & { expires?: number; held?: { user: string; until: number } }>;
const HOLD_MS = 5000, FORGET_MS = 600_000; // the token of a delayed report expires before the lobby forgets its match

/** Reports whether the lobby has saved the report. */
export function sendReport(report: Report) {
  const { NODE_URL: url = "", APP_SECRET: secret = "", APP_ID: app } = process.env;
  const request = { method: "POST", body: JSON.stringify(report), signal: AbortSignal.timeout(1000) };
  return fetchRoom({ url, secret, app }, "lobby", "/", request).then((response) => response.ok, () => false);
}

export function record(matches: Lobby, report: Report) {
  const old = matches[report.id];
  if (old && (old.epoch === report.epoch ? old.count >= report.count : BigInt(old.epoch) > BigInt(report.epoch))) return;
  matches[report.id] = { ...report, held: old?.held, expires: report.players.length ? undefined : Date.now() + FORGET_MS };
}

/** Returns the player's own match, or else holds a free seat for her, or else lists a new match until that reports itself. */
export function find(matches: Lobby, player: Player) {
  const all = Object.values(matches), own = all.find(({ players }) => players.some(({ user }) => user === player.user));
  if (own) return own.id;
  const waiting = all.filter(({ players }) => players.length === 1 && players[0].online);
  const open = waiting.find(({ held }) => held?.user === player.user) ?? waiting.find(({ held }) => !held || held.until < Date.now());
  const id = open?.id ?? `m${randomBytes(5).toString("hex")}`;
  if (!open) matches[id] = { id, players: [player], epoch: "0", count: 0, expires: Date.now() + HOLD_MS };
  else if (open.held?.user !== player.user) open.held = { user: player.user, until: Date.now() + HOLD_MS };
  return id;
}

const view = (room: Room<Lobby>, found?: string) => JSON.stringify({
  matches: Object.values(room.data).filter(({ players }) => players.length).map(({ id, players }) => ({ id, players })), found,
} satisfies LobbyView);

function update(room: Room<Lobby>) {
  for (const { id, expires = Infinity } of Object.values(room.data)) if (expires <= Date.now()) delete room.data[id];
  const next = Object.values(room.data).reduce((time, { expires = Infinity }) => Math.min(time, expires), Infinity);
  room.setAlarm(next < Infinity ? next : null);
  room.broadcast(view(room));
}

export const lobby: Handlers<Lobby> = {
  load: (room) => room.data = Object.assign(Object.create(null), JSON.parse(String(room.saved ?? "{}"))),
  save: (room) => JSON.stringify(room.data),
  join: (room, session) => session.send(view(room)),
  message(room, session) {
    session.send(view(room, find(room.data, { user: session.user, name: session.name, online: true })));
    update(room);
  },
  async request(room, request, caller) {
    if (!caller.server) return new Response("Only matches may report", { status: 403 });
    record(room.data, await request.json());
    update(room);
    return new Response(null, { status: 204 });
  },
  alarm: update,
};
