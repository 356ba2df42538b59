import { CloseError, type Handlers, type Room } from "@trunkline/backend";

export type Result = { user: string; name: string; kills: number; won: boolean };
export type Row = { user: string; name: string; wins: number; kills: number; matches: number };

const KEPT_ROWS = 1000;
const SHOWN_ROWS = 8;

const top = (room: Room<Row[]>) => JSON.stringify(room.data.slice(0, SHOWN_ROWS));

export const leaderboard: Handlers<Row[]> = {
  load(room) {
    if (room.name !== "leaderboard") throw new CloseError(4600, "There is only one leaderboard");
    room.data = room.saved ? JSON.parse(String(room.saved)) : [];
  },

  save: (room) => JSON.stringify(room.data),
  join: (room, session) => session.send(top(room)),
  reconnect: (room, session) => session.send(top(room)),

  /** Adds a match's results to the ranking. Only rooms can post, and posts are handled once, so results cannot be forged or doubled. */
  post(room, message) {
    const results: Result[] = JSON.parse(String(message));
    const rows = new Map(room.data.map((row) => [row.user, row]));
    for (const { user, name, kills, won } of results) {
      const old = rows.get(user) ?? { wins: 0, kills: 0, matches: 0 };
      rows.set(user, { user, name, wins: old.wins + Number(won), kills: old.kills + kills, matches: old.matches + 1 });
    }

    const ranking = [...rows.values()].sort((a, b) => b.wins - a.wins || b.kills - a.kills);
    room.data = ranking.slice(0, KEPT_ROWS);
    room.broadcast(top(room));
  },
};
