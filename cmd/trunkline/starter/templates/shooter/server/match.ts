import { CloseError, type Handlers, type Room } from "@trunkline/backend";
import { InputQueue } from "./input.ts";
import type { Result } from "./leaderboard.ts";
import type { Report } from "./lobby.ts";
import { type History, newGame, step, takeSeat } from "./rules.ts";
import { type Game, TICK_MS, VERSION, regionOf, standings } from "./state.ts";
import { encodeFacts, encodeMotion } from "./updates.ts";

/** `game` and `deserted` are saved. A deserted match has been empty since its last alarm. `facts` are those that the pages have. */
type Match = { game: Game; deserted: boolean; facts: string; history: History };
type MatchRoom = Room<Match, InputQueue>;
const CHECK_MS = 15_000;

/** The quick match sends nobody into the last quarter. */
const closingTick = (game: Game) => Math.floor(game.endTick * 0.75);

function tick(room: MatchRoom, elapsed: number) {
  const { game, history } = room.data;
  if (game.tick < game.endTick && room.sessions.length > 0) {
    step(game, new Map(room.sessions.map(({ user, data }) => [user, data.take(elapsed)])), history);
    if (game.tick === closingTick(game)) reportSeats(room);
    if (game.tick === game.endTick) room.setAlarm(Date.now()); // it runs after a commit, so no crash can change the result
  }
  const facts = encodeFacts(game);
  if (facts !== room.data.facts) room.broadcast(facts);
  room.data.facts = facts;
  room.broadcast(encodeMotion(game), { unreliable: true });
}

function reportSeats(room: MatchRoom, open = room.data.game.tick < closingTick(room.data.game)) {
  const users = room.data.game.ships.filter(({ bot }) => !bot).map(({ id }) => id);
  room.post("lobby", JSON.stringify({ open, users } satisfies Report));
}

/** Bots fly the ships of players who have left. */
function freeSeats(room: MatchRoom, users: string[]) {
  const { game } = room.data;
  if (game.tick === game.endTick) return;
  for (const ship of game.ships) if (users.includes(ship.id)) ship.bot ||= !room.sessions.some(({ user }) => user === ship.id);
  reportSeats(room);
}

function finish(room: MatchRoom) {
  const { ships, winner } = standings(room.data.game);
  const results = ships.filter(({ bot }) => !bot).map(({ id, name, kills }): Result => ({ user: id, name, kills, won: id === winner?.id }));
  room.post("leaderboard", JSON.stringify(results));
  room.data.game.over = true;
}

export const match: Handlers<Match, InputQueue> = {
  load(room) {
    if (regionOf(room.name) === undefined) throw new CloseError(4600, "There is no such match");
    const saved = room.saved && JSON.parse(String(room.saved));
    const game: Game = saved ? saved.game : newGame(Number(process.env.MATCH_SECONDS) || 120);
    room.data = { game, deserted: saved?.deserted ?? false, facts: encodeFacts(game), history: [] };
    room.every(TICK_MS, (elapsed) => tick(room, elapsed));
    if (!saved) room.setAlarm(Date.now() + CHECK_MS);
  },
  save: ({ data: { game, deserted } }) => JSON.stringify({ game, deserted }),
  join(room, session) {
    const { game } = room.data;
    session.data = new InputQueue();
    if (session.info.version && session.info.version !== VERSION) throw new CloseError(4600, "The game was updated. Reload the page");
    room.data.deserted = false;
    session.send(room.data.facts);
    if (game.tick === game.endTick) return;
    if (!takeSeat(game, session.user, [...session.name].slice(0, 16).join(""))) throw new CloseError(4600, "This match is full");
    for (const other of room.sessions) if (other !== session && other.user === session.user) other.close(4600, "You play in another tab");
    reportSeats(room);
  },
  message: (_room, session, message) => session.data.add(message),
  reconnect: (room, session) => session.send(room.data.facts),
  leave: (room, session) => freeSeats(room, [session.user]),
  rejoined: (room) => freeSeats(room, room.data.game.ships.map(({ id }) => id)),
  // An alarm is always set, so a match is deleted even if its backend has crashed and no player returns.
  alarm(room) {
    const { game, deserted } = room.data;
    if (game.tick === game.endTick && !game.over) finish(room);
    else if (game.over || deserted) {
      reportSeats(room, false);
      return room.delete();
    }
    room.data.deserted = room.sessions.length === 0;
    room.setAlarm(Date.now() + CHECK_MS);
  },
};
