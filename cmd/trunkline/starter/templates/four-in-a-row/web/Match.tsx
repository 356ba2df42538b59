import { type ReactNode, useEffect, useState } from "react";
import { type Player, type View, ROWS, cell } from "../server/game.ts";
import { useView } from "./useView.ts";

export const Players = ({ players, me }: { players: Player[]; me: string }) => players.map(({ user, name, online }, seat) =>
  <span key={user} className={`player seat${seat} ${online ? "" : "away"} ${user === me ? "you" : ""}`}>
    {name}{user === me && " (you)"}{online || " (away)"}
  </span>);

const invitation = <small>To invite a friend, share this address.</small>;

/** Counts on from the backend's time, because the player's clock may be wrong. */
function Clock({ view }: { view: View }) {
  const [now, setNow] = useState(view.now);
  useEffect(() => {
    const timer = setInterval(() => setNow((old) => old + 1000), 1000);
    return () => clearInterval(timer);
  }, []);
  const overtime = view.now >= view.deadline, seconds = Math.round(((overtime ? view.overtimeEnds : view.deadline) - now) / 1000);
  return <time className={`seat${view.turn}`}>{Math.max(0, seconds)}<small>{overtime ? "overtime" : "seconds"}</small></time>;
}

export function Match({ id, unlisted, playAgain }: { id: string; unlisted?: boolean; playAgain: ReactNode }) {
  const { room: { send, user, status, waiting }, view, notice } = useView<View>(id);
  useEffect(() => {
    scrollTo(0, 0);
    if (history.state?.move) send(history.state.move); // the backend ignores a move that it already has
  }, [send]);
  if (!view?.players.length) return <h2>{view && unlisted ? "This match is over" : notice}</h2>;

  const drop = (column: number) => {
    const move = `${column} ${view.moves}`;
    history.replaceState({ move }, ""); // survives a reload, unlike the client's queue
    send(move);
  };
  const running = view.players.length === 2 && !view.result, myTurn = running && view.turn === view.seat && status !== "closed";
  const state = view.result ?? (myTurn ? "Your turn" : running ? `${view.players[view.turn].name}'s turn` : "Waiting for an opponent");
  return <>
    <header>
      <h2>{waiting || status === "reconnecting" ? "Waiting for the server…" : state}</h2>
      <Players players={view.players} me={user} />
      {running ? <Clock key={view.now} view={view} /> : view.seat >= 0 && (view.result ? playAgain : invitation)}
    </header>
    <div className="board">{view.columns.map((column, x) =>
      <button key={x} aria-label={`Column ${x + 1}`} disabled={!myTurn || column.length === ROWS} onClick={() => drop(x)}>
        {Array.from({ length: ROWS }, (_, y) => <i key={y} className={y < column.length ? `seat${column[y]}` : undefined}
          data-mark={view.winningCells?.includes(cell(x, y)) ? "win" : view.lastCell === cell(x, y) ? "last" : undefined} />)}
      </button>)}
    </div>
  </>;
}
