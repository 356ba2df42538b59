import { useSyncExternalStore } from "react";
import type { LobbyView } from "../server/game.ts";
import { Match, Players } from "./Match.tsx";
import { useView } from "./useView.ts";

function Lobby({ current }: { current: string }) {
  const { room, view, notice } = useView<LobbyView>("lobby", ({ found }) => found && location.assign(`#${found}`));
  return <nav>
    <h1>Four in a row</h1>
    <button disabled={!view || room.status !== "connected"} onClick={() => room.send("find")}>Find me a match</button>
    <small>{view ? `Matches: ${view.matches.length}` : notice}</small>
    {view?.matches.map(({ id, players }) => <a key={id} href={`#${id}`} aria-current={id === current}>
      <Players players={players} me={room.user} />
      <small>{players.some(({ user }) => user === room.user) ? "Your match" : players.length < 2 ? "Join" : "Watch"}</small>
    </a>)}
  </nav>;
}

function onHashChange(notify: () => void) {
  addEventListener("hashchange", notify);
  return () => removeEventListener("hashchange", notify);
}

export function App() {
  const id = useSyncExternalStore(onHashChange, () => location.hash.match(/^#(m[0-9a-f]{10})$/)?.[1] ?? "");
  return <>
    <Lobby current={id} />
    <main>{id ? <Match key={id} id={id} /> : <h2 className="hint">Find a match, or pick one to watch</h2>}</main>
  </>;
}
