import { useState, useSyncExternalStore } from "react";
import { regionOf } from "../server/state.ts";
import { Leaderboard } from "./Leaderboard.tsx";
import { Match } from "./Match.tsx";
import { quickMatch } from "./network.ts";
import { COLORS, HULL } from "./shapes.ts";

function onHashChange(notify: () => void) {
  addEventListener("hashchange", notify);
  return () => removeEventListener("hashchange", notify);
}

/** The address names the match, so it is also the invitation. A tab that has entered a match returns to it after a reload. */
export function App() {
  const hash = useSyncExternalStore(onHashChange, () => location.hash.slice(1)), match = regionOf(hash) === undefined ? "" : hash;
  const [nickname, setNickname] = useState<string>(localStorage.nickname ?? "");
  const [entered, setEntered] = useState<string>(sessionStorage.entered);
  const [search, setSearch] = useState({ busy: false, error: "" });
  const name = nickname.trim() || "Pilot";

  async function enter(invitation?: string) {
    localStorage.nickname = nickname;
    setSearch({ busy: true, error: "" });
    try {
      const found = invitation || await quickMatch(name);
      sessionStorage.entered = found;
      location.hash = found;
      setEntered(found);
      setSearch({ busy: false, error: "" });
    } catch (error) {
      location.hash = "";
      setSearch({ busy: false, error: (error as Error).message });
    }
  }

  if (match && match === entered && !search.busy) return <Match key={match} match={match} nickname={name} playAgain={() => enter()} />;
  return <main className="screen start">
    <form onSubmit={(event) => {
      event.preventDefault();
      void enter(match);
    }}>
      <svg viewBox="-130 -36 260 72" aria-hidden strokeLinejoin="round" strokeLinecap="round">
        {[0, 1].map((side) => <g key={side} transform={`rotate(${side * 180 - 9}) translate(-92 -12)`} color={COLORS[side]}>
          <path d={HULL} fill="currentColor" stroke="#fffc" strokeWidth="2" />
          <path d="M44 0H150" stroke="currentColor" strokeWidth="5" strokeDasharray="16 26" />
        </g>)}
      </svg>
      <h1>Six Ships</h1>
      <p>{match && !search.busy ? "You are invited to a match." : "One arena. The most kills win."}</p>
      <input name="nickname" aria-label="Your name" placeholder="Your name" maxLength={16} autoComplete="nickname"
        value={nickname} onChange={(event) => setNickname(event.target.value)} />
      <button className="primary" disabled={search.busy}>{search.busy ? "Finding a match…" : match ? "Join the match" : "Play"}</button>
      {search.error && <p role="alert">{search.error}</p>}
      <small className="mouse"><kbd>W</kbd><kbd>A</kbd><kbd>S</kbd><kbd>D</kbd> to fly, the mouse to aim and fire</small>
      <small className="touch">Left thumb to fly, right thumb to aim and fire</small>
    </form>
    <Leaderboard />
  </main>;
}
