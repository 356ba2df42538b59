import { CloseError, type Handlers, type Room } from "@trunkline/backend";
import { InputQueue } from "./input.ts";
import type { Result } from "./leaderboard.ts";
import type { Report } from "./lobby.ts";
import { type History, newGame, step, takeSeat } from "./rules.ts";
import { type Game, TICK_MS, VERSION, regionOf, standings } from "./state.ts";
import { encodeFacts, encodeMotion } from "./updates.ts";

/** A match's state. Only `game` and `deserted` are saved. */
type Match = {
  game: Game;
  deserted: boolean; // whether the match has been empty since its last alarm
  facts: string; // the facts last sent to the clients; see updates.ts
  history: History;
};
type MatchRoom = Room<Match, InputQueue>;

/** How often the alarm checks whether the match can be deleted. */
const CHECK_MS = 15_000;

/** Returns the tick at which a match's last quarter begins. From then on, the lobby sends no more players. */
const closingTick = (game: Game) => Math.floor(game.endTick * 0.75);

const isTimeUp = (game: Game) => game.tick === game.endTick;

function tick(room: MatchRoom, elapsed: number) {
  const { game, history } = room.data;
  if (game.tick < game.endTick && room.sessions.length > 0) {
    const inputs = new Map(room.sessions.map(({ user, data: queue }) => [user, queue.take(elapsed)]));
    step(game, inputs, history);

    if (game.tick === closingTick(game)) reportSeats(room);
    if (isTimeUp(game)) room.setAlarm(Date.now()); // the alarm runs after a commit, so no crash can change the result
  }

  const facts = encodeFacts(game);
  if (facts !== room.data.facts) room.broadcast(facts);
  room.data.facts = facts;

  room.broadcast(encodeMotion(game), { unreliable: true });
}

/** Tells the lobby who is playing, and whether the match accepts more players. */
function reportSeats(room: MatchRoom, open = room.data.game.tick < closingTick(room.data.game)) {
  const users = room.data.game.ships.filter(({ bot }) => !bot).map(({ id }) => id);
  room.post("lobby", JSON.stringify({ open, users } satisfies Report));
}

/** Hands these users' ships to bots, except for users who are still connected, and tells the lobby. Does nothing once time is up. */
function freeSeats(room: MatchRoom, users: string[]) {
  const { game } = room.data;
  if (isTimeUp(game)) return; // a player who leaves now still counts in the result

  for (const ship of game.ships) {
    const isConnected = room.sessions.some(({ user }) => user === ship.id);
    if (users.includes(ship.id) && !isConnected) ship.bot = true;
  }
  reportSeats(room);
}

/** Posts the players' results to the leaderboard, and marks the game as over so that clients show the result. */
function finish(room: MatchRoom) {
  const { ships, winner } = standings(room.data.game);
  const players = ships.filter(({ bot }) => !bot);
  const results = players.map(({ id, name, kills }): Result => ({ user: id, name, kills, won: id === winner?.id }));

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
    if (!saved) room.setAlarm(Date.now() + CHECK_MS); // a saved match already has an alarm
  },

  save: ({ data: { game, deserted } }) => JSON.stringify({ game, deserted }),

  join(room, session) {
    const { game } = room.data;
    const { version } = session.info;
    session.data = new InputQueue();
    if (version && version !== VERSION) throw new CloseError(4600, "The game was updated. Reload the page");

    room.data.deserted = false;
    session.send(room.data.facts);
    if (isTimeUp(game)) return; // a latecomer only sees the result

    const name = [...session.name].slice(0, 16).join(""); // slice by code point, to avoid splitting a character
    const isSeated = takeSeat(game, session.user, name);
    if (!isSeated) throw new CloseError(4600, "This match is full");

    for (const other of room.sessions) {
      if (other !== session && other.user === session.user) other.close(4600, "You play in another tab");
    }
    reportSeats(room);
  },

  message: (_room, session, message) => session.data.add(message),
  reconnect: (room, session) => session.send(room.data.facts),
  leave: (room, session) => freeSeats(room, [session.user]),

  /** After a crash, bots take over for players who did not reconnect. */
  rejoined: (room) => freeSeats(room, room.data.game.ships.map(({ id }) => id)),

  /** Finishes the match if time is up, or deletes it if it is already finished or deserted. Otherwise, schedules the next check. */
  alarm(room) {
    const { game, deserted } = room.data;
    if (isTimeUp(game) && !game.over) {
      finish(room); // clients show the result until the next alarm
    } else if (game.over || deserted) {
      reportSeats(room, false);
      return room.delete();
    }

    room.data.deserted = room.sessions.length === 0;
    room.setAlarm(Date.now() + CHECK_MS);
  },
};
