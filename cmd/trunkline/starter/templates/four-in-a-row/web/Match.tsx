import { useRoom } from "@trunkline/rooms/react";
import { type ReactNode, useEffect, useState } from "react";
import { type Player, ROWS, cell, turnOf } from "../server/game.ts";
import { game, ignoreRefusal } from "./connection.ts";
import { Notice } from "./Notice.tsx";

export const Players = ({ players }: { players: readonly Player[] }) => players.map(({ user, name, online }, seat) =>
  <span key={user} className={`player seat${seat} ${online ? "" : "away"} ${user === game.user ? "you" : ""}`}>
    {name}{user === game.user && " (you)"}{online || " (away)"}
  </span>);

const invitation = <small>To invite a friend, share this address.</small>;

/** Counts down from the backend's figure, because the player's clock may be wrong. */
function Clock({ seat, timeLeft }: { seat: number; timeLeft: number }) {
  const [seconds, setSeconds] = useState(Math.round(timeLeft / 1000));
  useEffect(() => {
    const timer = setInterval(() => setSeconds((old) => old - 1), 1000);
    return () => clearInterval(timer);
  }, []);
  return <time className={`seat${seat}`}>{Math.max(0, seconds)}<small>seconds</small></time>;
}

export function Match({ id, playAgain }: { id: string; playAgain: ReactNode }) {
  const { state, status, waiting, error, drop } = useRoom(game.match, id);
  useEffect(() => {
    scrollTo(0, 0);
    if (history.state?.move) drop(history.state.move).catch(ignoreRefusal); // the match refuses a move that it already has
  }, [drop]);
  if (!state || status === "outdated") return <h2><Notice status={status} error={error} /></h2>;

  const dropInto = (column: number) => {
    const move = { column, moves: state.moves };
    history.replaceState({ move }, ""); // survives a reload, unlike an open call
    drop(move).catch(ignoreRefusal);
  };
  const { players, seat, result, timeLeft } = state, turn = turnOf(state);
  const running = players.length === 2 && !result, myTurn = running && turn === seat && status !== "closed";
  const title = result ?? (myTurn ? "Your turn" : running ? `${players[turn].name}'s turn` : "Waiting for an opponent");
  return <>
    <header>
      <h2>{waiting || status === "reconnecting" ? "Waiting for the server…" : title}</h2>
      <Players players={players} />
      {running ? <Clock key={`${turn} ${timeLeft}`} seat={turn} timeLeft={timeLeft} /> : seat >= 0 && (result ? playAgain : invitation)}
    </header>
    <div className="board">{state.columns.map((column, x) =>
      <button key={x} aria-label={`Column ${x + 1}`} disabled={!myTurn || column.length === ROWS} onClick={() => dropInto(x)}>
        {Array.from({ length: ROWS }, (_, y) => <i key={y} className={y < column.length ? `seat${column[y]}` : undefined}
          data-mark={state.winningCells?.includes(cell(x, y)) ? "win" : state.lastCell === cell(x, y) ? "last" : undefined} />)}
      </button>)}
    </div>
  </>;
}
