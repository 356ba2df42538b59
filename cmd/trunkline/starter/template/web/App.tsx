import { useRoom } from "@trunkline/client/react";
import { useEffect, useState, useSyncExternalStore } from "react";
import { type LobbyView, type Player, type View, ROWS } from "../server/game.ts";

const where = {
  nodes: new URL(import.meta.env.VITE_NODE_URL ?? "http://localhost:8080", location.href).href,
  app: import.meta.env.VITE_APP_ID ?? "298754db2dbab6ec62605ceb0379eb7ee376580359449efe0caa3aa06cd56736", // the app of `trunkline dev`
  remember: import.meta.env.DEV ? "tab" : true, // while you develop, each window is another player
} as const;

const Players = ({ players }: { players: Player[] }) => players.map(({ user, name, online }, seat) =>
  <span key={user} className={`player seat${seat} ${online ? "" : "away"}`}>{name}{online || " (away)"}</span>);

function Lobby({ current }: { current: string }) {
  const [matches, setMatches] = useState<LobbyView["matches"]>();
  const lobby = useRoom({ ...where, room: "lobby", onMessage(message) {
    const view: LobbyView = JSON.parse(String(message));
    setMatches(view.matches);
    if (view.found) location.assign(`#${view.found}`);
  } });
  return <nav>
    <h1>Four in a row</h1>
    <button disabled={lobby.status !== "connected"} onClick={() => lobby.send("find")}>Find me a match</button>
    <small>{matches ? `Matches: ${matches.length}` : lobby.why?.reason || "Connecting…"}</small>
    {matches?.map(({ id, players }) => <a key={id} href={`#${id}`} aria-current={id === current}>
      <Players players={players} /><small>{players.length < 2 ? "Join" : "Watch"}</small>
    </a>)}
  </nav>;
}

function Match({ id }: { id: string }) {
  const [view, setView] = useState<View>();
  const room = useRoom({ ...where, room: id, onMessage: (message) => setView(JSON.parse(String(message))) });
  useEffect(() => { // counts on from the backend's time, because the player's clock may be wrong
    const timer = setInterval(() => setView((old) => old && { ...old, now: old.now + 1000 }), 1000);
    return () => clearInterval(timer);
  }, []);
  if (!view) return <h2>{room.why?.reason || "Joining…"}</h2>;
  const running = view.players.length === 2 && !view.result, myTurn = running && view.turn === view.seat && room.status !== "closed";
  return <>
    <h2>{view.result ?? (myTurn ? "Your turn" : running ? `${view.players[view.turn].name}'s turn` : "Waiting for an opponent")}</h2>
    <Players players={view.players} />
    <div className="board">{view.columns.map((column, x) =>
      <button key={x} aria-label={`Column ${x + 1}`} disabled={!myTurn || column.length === ROWS} onClick={() => room.send(String(x))}>
        {Array.from({ length: ROWS }, (_, y) => <i key={y} className={y < column.length ? `seat${column[y]}` : undefined} />)}
      </button>)}
    </div>
    <small>{room.waiting || room.status === "reconnecting" ? "Waiting for the server…"
      : running && `${Math.max(0, Math.round((view.deadline - view.now) / 1000))} s left`}</small>
  </>;
}

function onHashChange(notify: () => void) {
  addEventListener("hashchange", notify);
  return () => removeEventListener("hashchange", notify);
}

export function App() {
  const id = useSyncExternalStore(onHashChange, () => location.hash.match(/^#(m[0-9a-f]{10})$/)?.[1] ?? "");
  return <><Lobby current={id} /><main>{id ? <Match key={id} id={id} /> : <h2>Find a match, or pick one to watch</h2>}</main></>;
}
