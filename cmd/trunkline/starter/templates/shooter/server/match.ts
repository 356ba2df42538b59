import { Encoder } from "@colyseus/schema";
import { CloseError, type Handlers, type Room } from "@trunkline/backend";
import { InputQueue } from "./input.ts";
import type { Result } from "./leaderboard.ts";
import type { Report } from "./lobby.ts";
import { type History, newGame, step, takeSeat } from "./rules.ts";
import { FULL, Game, PATCH, TICK_MS, VERSION, regionOf, standings } from "./state.ts";

/** `game` and `deserted` are saved. A match is deserted if it was empty at its last alarm, and nobody has joined since. */
type Match = { game: Game; deserted: boolean; encoder: Encoder<Game>; history: History };
type Player = { inputs: InputQueue; hasState: boolean };
type MatchRoom = Room<Match, Player>;
const CHECK_MS = 15_000;

/** The quick match sends nobody into the last quarter. */
const closingTick = (game: Game) => Math.floor(game.endTick * 0.75);

function tick(room: MatchRoom, elapsed: number) {
  const { game, history } = room.data;
  if (game.tick < game.endTick && room.sessions.length > 0) {
    step(game, new Map(room.sessions.map(({ user, data }) => [user, data.inputs.take(elapsed)])), history);
    if (game.tick === closingTick(game)) reportSeats(room);
    if (game.tick === game.endTick) room.setAlarm(Date.now()); // it runs after a commit, so no crash can change the result
  }
  sendState(room);
}

function sendState({ data: { encoder }, sessions }: MatchRoom) {
  const patch = Uint8Array.of(PATCH, ...encoder.encode());
  encoder.discardChanges();
  for (const session of sessions) {
    if (!session.data.hasState) session.send(Uint8Array.of(FULL, ...encoder.encodeAll()));
    else if (patch.length > 1) session.send(patch);
    session.data.hasState = true;
  }
}

function reportSeats(room: MatchRoom, open = room.data.game.tick < closingTick(room.data.game)) {
  const users = [...room.data.game.ships].filter(([, ship]) => !ship.bot).map(([user]) => user);
  room.post("lobby", JSON.stringify({ open, users } satisfies Report));
}

/** Bots fly the ships of players who have left. */
function freeSeats(room: MatchRoom, users: string[]) {
  const { game } = room.data;
  if (game.tick === game.endTick) return;
  for (const [user, ship] of game.ships) if (users.includes(user)) ship.bot ||= !room.sessions.some((session) => session.user === user);
  reportSeats(room);
}

function finish(room: MatchRoom) {
  const { ships, winner } = standings(room.data.game.toJSON());
  const results = ships.filter(({ bot }) => !bot).map(({ id, name, kills }): Result => ({ user: id, name, kills, won: id === winner }));
  room.post("leaderboard", JSON.stringify(results));
  room.data.game.over = true;
}

export const match: Handlers<Match, Player> = {
  load(room) {
    if (regionOf(room.name) === undefined) throw new CloseError(4600, "There is no such match");
    const saved = room.saved && JSON.parse(String(room.saved));
    const game = saved ? new Game().restore(saved.game) : newGame(Number(process.env.MATCH_SECONDS) || 120);
    room.data = { game, deserted: saved?.deserted ?? false, encoder: new Encoder(game), history: [] };
    room.every(TICK_MS, (elapsed) => tick(room, elapsed));
    if (!saved) room.setAlarm(Date.now() + CHECK_MS);
  },
  save: ({ data: { game, deserted } }) => JSON.stringify({ game, deserted }),
  join(room, session) {
    const { game } = room.data;
    session.data = { inputs: new InputQueue(), hasState: false };
    if (session.info.version && session.info.version !== VERSION) throw new CloseError(4600, "The game was updated. Reload the page");
    room.data.deserted = false;
    if (game.tick === game.endTick) return;
    if (!takeSeat(game, session.user, [...session.name].slice(0, 16).join(""))) throw new CloseError(4600, "This match is full");
    for (const other of room.sessions) if (other !== session && other.user === session.user) other.close(4600, "You play in another tab");
    reportSeats(room);
  },
  message: (_room, session, message) => session.data.inputs.add(message),
  reconnect(_room, session, { gap }) {
    if (gap) session.data.hasState = false;
  },
  leave: (room, session) => freeSeats(room, [session.user]),
  rejoined: (room) => freeSeats(room, [...room.data.game.ships.keys()]),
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
