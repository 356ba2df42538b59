import { CloseError, type Handlers, type Room } from "@trunkline/backend";

export type Result = { user: string; name: string; kills: number; won: boolean };
export type Row = { user: string; name: string; wins: number; kills: number; matches: number };
const KEPT = 1000, SHOWN = 8;

const top = (room: Room<Row[]>) => JSON.stringify(room.data.slice(0, SHOWN));

export const leaderboard: Handlers<Row[]> = {
  load(room) {
    if (room.name !== "leaderboard") throw new CloseError(4600, "There is only one leaderboard");
    room.data = room.saved ? JSON.parse(String(room.saved)) : [];
  },
  save: (room) => JSON.stringify(room.data),
  join: (room, session) => session.send(top(room)),
  reconnect: (room, session) => session.send(top(room)),
  /** Only rooms can post, and each post is handled exactly once, so adding is safe. */
  post(room, message) {
    const rows = new Map(room.data.map((row) => [row.user, row]));
    for (const { user, name, kills, won } of JSON.parse(String(message)) as Result[]) {
      const old = rows.get(user) ?? { wins: 0, kills: 0, matches: 0 };
      rows.set(user, { user, name, wins: old.wins + Number(won), kills: old.kills + kills, matches: old.matches + 1 });
    }
    room.data = [...rows.values()].sort((a, b) => b.wins - a.wins || b.kills - a.kills).slice(0, KEPT);
    room.broadcast(top(room));
  },
};
