import { useEffect, useRef, useState } from "react";
import { type Game, HEALTH, TICK_RATE, shipOf, standings } from "../server/state.ts";
import { Leaderboard } from "./Leaderboard.tsx";
import { type View, play } from "./play.ts";
import { COLORS } from "./shapes.ts";

type Props = { game: Game; user: string };

const Scores = ({ game, user }: Props) => <table aria-label="Scores" className="scores">
  <tbody>{standings(game).ships.map(({ id, name, seat, kills, bot }) => <tr key={id} className={id === user ? "you" : bot ? "bot" : ""}>
    <td><i style={{ background: COLORS[seat] }} />{name}</td><td key={kills}>{kills}</td>
  </tr>)}</tbody>
</table>;

function Invite() {
  const [copied, setCopied] = useState(false);
  async function invite(button: HTMLElement) {
    button.blur(); // the space bar fires
    try {
      await navigator.clipboard.writeText(location.href);
      setCopied(true);
      setTimeout(() => setCopied(false), 2000);
    } catch { // a page without HTTPS has no clipboard
      prompt("Send this link to a friend", location.href);
    }
  }
  return <button onClick={(event) => invite(event.currentTarget)}>{copied ? "Link copied" : "Invite a friend"}</button>;
}

function Hud({ game, user, transport }: Props & { transport?: string }) {
  const seconds = Math.ceil((game.endTick - game.tick) / TICK_RATE);
  return <header>
    <Scores game={game} user={user} />
    <div>
      <time role="timer" className={seconds <= 10 ? "urgent" : ""}>{Math.floor(seconds / 60)}:{String(seconds % 60).padStart(2, "0")}</time>
      <meter aria-label="Health" max={HEALTH} value={shipOf(game, user)?.health ?? 0} />
      <small aria-label="Transport">{transport}</small>
    </div>
    <Invite />
  </header>;
}

function Result({ game, user, playAgain }: Props & { playAgain: () => void }) {
  const { winner } = standings(game);
  return <section className="screen result" aria-label="Result">
    <h2>{winner?.id === user ? "You win" : winner ? `${winner.name} wins` : "A draw"}</h2>
    <div className="card"><h3>Kills in this match</h3><Scores game={game} user={user} /></div>
    <Leaderboard />
    <nav><button className="primary" onClick={playAgain}>Play again</button><a href="#">Menu</a></nav>
  </section>;
}

export function Match({ match, nickname, playAgain }: { match: string; nickname: string; playAgain: () => void }) {
  const canvas = useRef<HTMLCanvasElement>(null);
  const [{ game, user, transport, notice, closed }, show] = useState<View>({ user: "", notice: "Connecting…", closed: false });
  const [unreliable, setUnreliable] = useState(true); // asks for WebTransport, until a join is slow
  useEffect(() => play(canvas.current!, { match, nickname, unreliable }, show, () => setUnreliable(false)), [match, nickname, unreliable]);
  const ship = game && shipOf(game, user);
  return <main>
    <canvas ref={canvas} aria-label="The arena" />
    {game?.over ? <Result game={game} user={user} playAgain={playAgain} />
      : closed ? <section className="screen result">
        <h2 role="alert">{notice}</h2>
        <nav><button className="primary" onClick={playAgain}>Find another match</button><a href="#">Menu</a></nav>
      </section>
      : <>
        {game && <Hud game={game} user={user} transport={transport} />}
        <p role="status">{notice || ship?.health === 0 && `Destroyed by ${ship.killer}`}</p>
      </>}
  </main>;
}
