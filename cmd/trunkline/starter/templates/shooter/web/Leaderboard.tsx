import { useRoom } from "@trunkline/client/react";
import { useState } from "react";
import type { Row } from "../server/leaderboard.ts";
import { options } from "./network.ts";

export function Leaderboard() {
  const [rows, setRows] = useState<Row[]>();
  const room = useRoom({ ...options, room: "leaderboard", onMessage: (message) => setRows(JSON.parse(String(message))) });
  return <aside className="card">
    <h3>Leaderboard</h3>
    {rows?.length ? <table aria-label="Leaderboard">
      <thead><tr><th>Pilot</th><th>Wins</th><th>Kills</th><th>Matches</th></tr></thead>
      <tbody>{rows.map(({ user, name, wins, kills, matches }) => <tr key={user} className={user === room.user ? "you" : ""}>
        <td>{name}</td><td>{wins}</td><td>{kills}</td><td>{matches}</td>
      </tr>)}</tbody>
    </table> : <p>{rows ? "Nobody is here yet. Finish a match to be the first." : room.why?.reason || "Connecting…"}</p>}
  </aside>;
}
