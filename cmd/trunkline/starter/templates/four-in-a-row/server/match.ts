import { CloseError, type Handlers, type Room } from "@trunkline/backend";
import { type Game, type Player, type User, type View, OVERTIME_MS, TURN_MS, VERSION, end, newGame, play } from "./game.ts";
import { sendReport } from "./lobby.ts";
import { decode, encode, migrateMatch } from "./saved.ts";

/** Only `game` is saved. `reported` is the last listing that the lobby has confirmed to this backend. */
type Match = { game: Game; checkedAt: number; overtimeEnds: number; reports: number; reported?: string };
const CHECK_MS = 1000, OUTAGE_MS = 3000;

// Presence is never saved: after a crash, nobody would run `leave` for a player who has gone meanwhile.
const players = (room: Room<Match>): Player[] =>
  room.data.game.players.map((player) => ({ ...player, online: room.sessions.some(({ user }) => user === player.user) }));
const listing = (room: Room<Match>) => room.data.game.result ? [] : players(room);
const isReported = (room: Room<Match>) => room.data.reported === JSON.stringify(listing(room));
const seatOf = (game: Game, user: string) => game.players.findIndex((player) => player.user === user);

/** Shows the game to everyone, and sets the alarm for the next duty: a report, the deadline or a check of the overtime. */
function update(room: Room<Match>, reportAt = Date.now()) {
  const { game, checkedAt, overtimeEnds } = room.data;
  const view = { ...game, version: VERSION, players: players(room), now: Date.now(), overtimeEnds };
  for (const session of room.sessions) session.send(JSON.stringify({ ...view, seat: seatOf(game, session.user) } satisfies View));
  room.setAlarm(isReported(room) ? Math.max(game.deadline, checkedAt + CHECK_MS) : reportAt);
}

async function report(room: Room<Match>, players: Player[], newcomer?: string) {
  const outcome = await sendReport({ id: room.id, players, newcomer, epoch: String(room.epoch), count: ++room.data.reports });
  if (outcome !== "refused") room.data.reported = outcome === "saved" && !newcomer ? JSON.stringify(players) : undefined;
  return outcome;
}

/** Asks the lobby first, because only that knows whether the user has another match. */
async function takeSeat(room: Room<Match>, { user, name }: User) {
  const outcome = await report(room, [...players(room), { user, name, online: true }], user);
  if (outcome === "refused") throw new CloseError(4101, "You already have an open match"); // after both codes, the page tries again
  if (outcome === "failed") throw new CloseError(4100, "Waiting for the lobby…");
  room.data.game.players.push({ user, name });
  room.data.game.deadline = Date.now() + TURN_MS;
}

/** The overtime begins anew after a gap between two checks, which means an outage, and while all pages wait for an update. */
function checkOvertime(room: Room<Match>) {
  const now = Date.now();
  const allOutdated = room.sessions.length > 0 && room.sessions.every(({ info }) => info.version && info.version !== String(VERSION));
  if (now - room.data.checkedAt > OUTAGE_MS || allOutdated) room.data.overtimeEnds = now + OVERTIME_MS;
  room.data.checkedAt = now;
  return now < room.data.overtimeEnds ? "running" : "over";
}

export const match: Handlers<Match> = {
  load(room) {
    if (!/^m[0-9a-f]{10}$/.test(room.id)) throw new CloseError(4600, "There is no such match"); // the page could not open it
    const game = room.saved ? decode(room.saved, migrateMatch) : newGame();
    room.data = { game, checkedAt: 0, overtimeEnds: 0, reports: 0, reported: room.saved ? undefined : "[]" };
    update(room, Date.now() + 1000); // after a crash, the players return before the report
  },
  save: (room) => encode(room.data.game),
  async join(room, session) {
    const { game } = room.data;
    if (!game.result && game.players.length < 2 && seatOf(game, session.user) < 0) await takeSeat(room, session); // everyone else watches
    update(room);
  },
  leave: (room) => update(room),
  message(room, session, message) {
    const { game } = room.data;
    const [column, moves = game.moves] = String(message).split(" ").map(Number);
    if (moves === game.moves) play(game, seatOf(game, session.user), column); // a page repeats its last move after a reload
    update(room);
  },
  async alarm(room) {
    const { game } = room.data;
    if (!game.result && Date.now() >= game.deadline) {
      const started = game.players.length === 2;
      if (!started && room.sessions.length > 0) game.deadline = Date.now() + TURN_MS;
      else if (checkOvertime(room) === "over") end(game, started ? `${game.players[1 - game.turn].name} wins on time` : "Abandoned");
    }
    if (!isReported(room)) await report(room, listing(room));
    if (game.result && isReported(room) && Date.now() >= game.deadline) return room.delete();
    update(room, Date.now() + 2000);
  },
};
