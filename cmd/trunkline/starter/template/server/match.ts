import { CloseError, type Handlers, type Room } from "@trunkline/backend";
import { type Game, type Player, type View, TURN_MS, end, newGame, play } from "./game.ts";
import { sendReport } from "./lobby.ts";

/** Only `game` is saved. `reported` is the last listing that the lobby has confirmed to this backend. */
type Match = { game: Game; notBefore: number; reports: number; reported?: string };

// Presence is never saved: after a crash, nobody would run `leave` for a player who has gone meanwhile.
const players = (room: Room<Match>): Player[] =>
  room.data.game.players.map((player) => ({ ...player, online: room.sessions.some(({ user }) => user === player.user) }));
const listing = (room: Room<Match>) => room.data.game.result ? [] : players(room);
const isReported = (room: Room<Match>) => room.data.reported === JSON.stringify(listing(room));
const seatOf = (game: Game, user: string) => game.players.findIndex((player) => player.user === user);

/** Shows the game to everyone, and sets the alarm for the next duty: a report or the deadline. */
function update(room: Room<Match>, reportAt = Date.now()) {
  const { game } = room.data, view = { ...game, players: players(room), now: Date.now() };
  for (const session of room.sessions) session.send(JSON.stringify({ ...view, seat: seatOf(game, session.user) } satisfies View));
  room.setAlarm(Math.max(room.data.notBefore, isReported(room) ? game.deadline : reportAt));
}

export const match: Handlers<Match> = {
  load(room) {
    if (!/^m[0-9a-f]{10}$/.test(room.id)) throw new CloseError(4600, "There is no such match"); // the page could not open it
    const notBefore = room.saved ? Date.now() + 1000 : 0; // after a crash, the players and their waiting moves come first
    room.data = { game: room.saved ? JSON.parse(String(room.saved)) : newGame(), notBefore, reports: 0 };
    update(room, Date.now() + 1000);
  },
  save: (room) => JSON.stringify(room.data.game),
  join(room, { user, name }) {
    const { game } = room.data;
    if (!game.result && game.players.length < 2 && seatOf(game, user) < 0) { // everyone else watches
      game.players.push({ user, name });
      game.deadline = Date.now() + TURN_MS;
    }
    update(room);
  },
  leave: (room) => update(room),
  message(room, session, message) {
    play(room.data.game, seatOf(room.data.game, session.user), Number(String(message)));
    update(room);
  },
  async alarm(room) {
    const { game } = room.data;
    if (!game.result && Date.now() >= game.deadline) {
      if (game.players.length === 2) end(game, `${game.players[1 - game.turn].name} wins on time`);
      else if (room.sessions.length > 0) game.deadline = Date.now() + TURN_MS;
      else end(game, "Abandoned");
    }
    if (!isReported(room)) {
      const report = { id: room.id, players: listing(room), epoch: String(room.epoch), count: ++room.data.reports };
      room.data.reported = await sendReport(report) ? JSON.stringify(report.players) : undefined; // a failed call may have arrived
    }
    if (game.result && isReported(room) && Date.now() >= game.deadline) return room.delete();
    update(room, Date.now() + 2000);
  },
};
