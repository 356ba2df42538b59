import { useEffect, useRef, useState } from "react";
import { type Game, HEALTH, type Ship, TICK_RATE, shipOf, standings } from "../server/state.ts";
import { Leaderboard } from "./Leaderboard.tsx";
import { type View, play } from "./play.ts";
import { COLORS } from "./shapes.ts";

type Props = { game: Game; user: string };

function Scores({ game, user }: Props) {
  function classOf({ id, bot }: Ship) {
    if (id === user) return "you";
    return bot ? "bot" : "";
  }

  // One row per ship, in rank order. The kill count is its cell's key, so each kill remounts the cell and restarts its animation.
  return <table aria-label="Scores" className="scores">
    <tbody>
      {standings(game).ships.map((ship) => <tr key={ship.id} className={classOf(ship)}>
        <td><i style={{ background: COLORS[ship.seat] }} />{ship.name}</td>
        <td key={ship.kills}>{ship.kills}</td>
      </tr>)}
    </tbody>
  </table>;
}

function Invite() {
  const [copied, setCopied] = useState(false);

  async function invite(button: HTMLElement) {
    button.blur(); // the space bar fires, and would also press a focused button

    try {
      await navigator.clipboard.writeText(location.href);
      setCopied(true);
      setTimeout(() => setCopied(false), 2000);
    } catch { // the Clipboard API needs HTTPS
      prompt("Send this link to a friend", location.href);
    }
  }

  return <button onClick={(event) => invite(event.currentTarget)}>{copied ? "Link copied" : "Invite a friend"}</button>;
}

/** The HUD: scores, clock, health, the current transport and an invite button. */
function Hud({ game, user, transport }: Props & { transport?: string }) {
  const seconds = Math.ceil((game.endTick - game.tick) / TICK_RATE);
  const clock = `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`;

  return <header>
    <Scores game={game} user={user} />
    <div>
      <time role="timer" className={seconds <= 10 ? "urgent" : ""}>{clock}</time>
      <meter aria-label="Health" max={HEALTH} value={shipOf(game, user)?.health ?? 0} />
      <small aria-label="Transport">{transport}</small>
    </div>
    <Invite />
  </header>;
}

function Result({ game, user, playAgain }: Props & { playAgain: () => void }) {
  function title() {
    const { winner } = standings(game);
    if (!winner) return "A draw";
    return winner.id === user ? "You win" : `${winner.name} wins`;
  }

  return <section className="screen result" aria-label="Result">
    <h2>{title()}</h2>
    <div className="card"><h3>Kills in this match</h3><Scores game={game} user={user} /></div>
    <Leaderboard />
    <nav><button className="primary" onClick={playAgain}>Play again</button><a href="#">Menu</a></nav>
  </section>;
}

export function Match({ match, nickname, playAgain }: { match: string; nickname: string; playAgain: () => void }) {
  const canvas = useRef<HTMLCanvasElement>(null);
  const [view, show] = useState<View>({ user: "", notice: "Connecting…", closed: false });
  const [unreliable, setUnreliable] = useState(true); // try WebTransport, and fall back if joining is slow

  useEffect(() => {
    const onSlow = () => setUnreliable(false);
    return play(canvas.current!, { match, nickname, unreliable }, show, onSlow);
    // oxlint-disable-next-line react/exhaustive-deps -- a hot reload replaces `play`, and StrictMode would keep the old one running
  }, [match, nickname, unreliable, play]);

  function overlay() {
    const { game, user, transport, notice, closed } = view;
    if (game?.over) return <Result game={game} user={user} playAgain={playAgain} />;

    if (closed) {
      return <section className="screen result">
        <h2 role="alert">{notice}</h2>
        <nav><button className="primary" onClick={playAgain}>Find another match</button><a href="#">Menu</a></nav>
      </section>;
    }

    const ship = game && shipOf(game, user);
    const destroyed = ship?.health === 0 && `Destroyed by ${ship.killer}`;
    return <>
      {game && <Hud game={game} user={user} transport={transport} />}
      <p role="status">{notice || destroyed}</p>
    </>;
  }

  return <main>
    <canvas ref={canvas} aria-label="The arena" />
    {overlay()}
  </main>;
}
