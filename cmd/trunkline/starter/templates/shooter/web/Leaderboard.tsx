import { useRoom } from "@trunkline/client/react";
import { useState } from "react";
import type { Row } from "../server/leaderboard.ts";
import { options } from "./network.ts";

function Table({ rows, you }: { rows: Row[]; you?: string }) {
  return <table aria-label="Leaderboard">
    <thead>
      <tr><th>Pilot</th><th>Wins</th><th>Kills</th><th>Matches</th></tr>
    </thead>
    <tbody>
      {rows.map(({ user, name, wins, kills, matches }) => <tr key={user} className={user === you ? "you" : ""}>
        <td>{name}</td><td>{wins}</td><td>{kills}</td><td>{matches}</td>
      </tr>)}
    </tbody>
  </table>;
}

export function Leaderboard() {
  const [rows, setRows] = useState<Row[]>();
  const room = useRoom({ ...options, room: "leaderboard", onMessage: (message) => setRows(JSON.parse(String(message))) });

  function content() {
    if (!rows) return <p>{room.why?.reason || "Connecting…"}</p>;
    if (rows.length === 0) return <p>Nobody is here yet. Finish a match to be the first.</p>;
    return <Table rows={rows} you={room.user} />;
  }

  return <aside className="card">
    <h3>Leaderboard</h3>
    {content()}
  </aside>;
}
