import type { Handlers, Room } from "@trunkline/backend";
import { type Game, type Report, type User, type View, OVERTIME_MS, TURN_MS, VERSION, end, newGame, play } from "./game.ts";
import { decode, encode, migrateMatch } from "./saved.ts";

/** Only `game` is saved. `reported` is the last post to the lobby, and `checkedAt` the time of the last check of the overtime. */
type Match = { game: Game; reported?: string; checkedAt: number; overtimeEnds: number };
const CHECK_MS = 1000, OUTAGE_MS = 3000, ARRIVAL_MS = 3000;

// Presence is never saved: after a crash, nobody would run `leave` for a player who has gone meanwhile.
const isOnline = (room: Room<Match>, user: string) => room.sessions.some((session) => session.user === user);
const seatOf = (game: Game, user: string) => game.players.findIndex((player) => player.user === user);

function show(room: Room<Match>) {
  const { game, overtimeEnds } = room.data;
  const players = game.players.map((player) => ({ ...player, online: isOnline(room, player.user) }));
  const view = { ...game, version: VERSION, players, now: Date.now(), overtimeEnds };
  for (const session of room.sessions) session.send(JSON.stringify({ ...view, seat: seatOf(game, session.user) } satisfies View));
}

/** Shows the game to everyone, tells the lobby what has changed, and sets the alarm. */
function update(room: Room<Match>) {
  const { game, checkedAt, reported } = room.data;
  show(room);
  const away = game.result ? [] : game.players.map(({ user }) => user).filter((user) => !isOnline(room, user));
  room.data.reported = JSON.stringify({ over: Boolean(game.result), away } satisfies Report);
  if (room.data.reported !== reported) room.post("lobby", room.data.reported);
  room.setAlarm(Math.max(game.deadline, checkedAt + CHECK_MS));
}

/** The overtime begins anew after a gap between two checks, which means an outage, and while all pages wait for an update. */
function checkOvertime(room: Room<Match>) {
  const { game } = room.data, now = Date.now();
  const allOutdated = room.sessions.length > 0 && room.sessions.every(({ info }) => info.version && info.version !== String(VERSION));
  if (now - room.data.checkedAt > OUTAGE_MS || allOutdated) room.data.overtimeEnds = now + OVERTIME_MS;
  room.data.checkedAt = now;
  if (now >= room.data.overtimeEnds) end(game, game.players[1] ? `${game.players[1 - game.turn].name} wins on time` : "Abandoned");
}

export const match: Handlers<Match> = {
  load(room) {
    room.data = { game: room.saved ? decode(room.saved, migrateMatch) : newGame(), checkedAt: 0, overtimeEnds: 0 };
    room.setAlarm(Date.now() + ARRIVAL_MS); // the players may arrive before the lobby hears who is away
  },
  save: (room) => encode(room.data.game),
  join: update,
  leave: update,
  post(room, data) {
    const { game } = room.data;
    if (game.result) return;
    game.players = JSON.parse(String(data)).map(({ user, name }: User) => ({ user, name }));
    game.deadline = Date.now() + TURN_MS;
    show(room);
  },
  message(room, session, message) {
    const { game } = room.data;
    const [column, moves = game.moves] = String(message).split(" ").map(Number);
    if (moves === game.moves) play(game, seatOf(game, session.user), column); // a page repeats its last move after a reload
    update(room);
  },
  alarm(room) {
    const { game } = room.data;
    if (Date.now() >= game.deadline) {
      if (game.result) return room.delete();
      if (game.players.length === 1 && isOnline(room, game.players[0].user)) game.deadline = Date.now() + TURN_MS;
      else checkOvertime(room);
    }
    update(room);
  },
};
