import { useEffect, useState } from "react";
import { type Player, type View, ROWS } from "../server/game.ts";
import { useView } from "./useView.ts";

export const Players = ({ players, me }: { players: Player[]; me: string }) => players.map(({ user, name, online }, seat) =>
  <span key={user} className={`player seat${seat} ${online ? "" : "away"} ${user === me ? "you" : ""}`}>
    {name}{user === me && " (you)"}{online || " (away)"}
  </span>);

/** Counts on from the backend's time, because the player's clock may be wrong. */
function Clock({ view }: { view: View }) {
  const [now, setNow] = useState(view.now);
  useEffect(() => {
    const timer = setInterval(() => setNow((old) => old + 1000), 1000);
    return () => clearInterval(timer);
  }, []);
  const secondsTo = (time: number) => Math.max(0, Math.round((time - now) / 1000));
  return view.now < view.deadline ? `${secondsTo(view.deadline)} s left` : `Overtime: ${secondsTo(view.overtimeEnds)} s left`;
}

export function Match({ id }: { id: string }) {
  const { room: { send, user, status, waiting }, view, notice } = useView<View>(id);
  useEffect(() => {
    scrollTo(0, 0);
    if (history.state?.move) send(history.state.move); // the backend ignores a move that it already has
  }, [send]);
  if (!view) return <h2>{notice}</h2>;

  const drop = (column: number) => {
    const move = `${column} ${view.moves}`;
    history.replaceState({ move }, ""); // survives a reload, unlike the client's queue
    send(move);
  };
  const running = view.players.length === 2 && !view.result, myTurn = running && view.turn === view.seat && status !== "closed";
  return <>
    <h2>{view.result ?? (myTurn ? "Your turn" : running ? `${view.players[view.turn].name}'s turn` : "Waiting for an opponent")}</h2>
    <Players players={view.players} me={user} />
    <div className="board">{view.columns.map((column, x) =>
      <button key={x} aria-label={`Column ${x + 1}`} disabled={!myTurn || column.length === ROWS} onClick={() => drop(x)}>
        {Array.from({ length: ROWS }, (_, y) => <i key={y} className={y < column.length ? `seat${column[y]}` : undefined} />)}
      </button>)}
    </div>
    <small>{waiting || status === "reconnecting" ? "Waiting for the server…" : running && <Clock key={view.now} view={view} />}</small>
  </>;
}
