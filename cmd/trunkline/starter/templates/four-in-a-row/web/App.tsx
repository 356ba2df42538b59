import { useEffect, useSyncExternalStore } from "react";
import type { LobbyView } from "../server/game.ts";
import { Match, Players } from "./Match.tsx";
import { useView } from "./useView.ts";

function onHashChange(notify: () => void) {
  addEventListener("hashchange", notify);
  return () => removeEventListener("hashchange", notify);
}

export function App() {
  const id = useSyncExternalStore(onHashChange, () => location.hash.match(/^#(match:\w{10})$/)?.[1] ?? "");
  const { room: { send, user, status }, view, notice } = useView<LobbyView>("lobby", ({ found }) => found && location.assign(`#${found}`));
  const own = view?.matches.find(({ players }) => players.some((player) => player.user === user));
  const shown = view?.matches.find((match) => match.id === id), wantsSeat = !own && shown?.players.length === 1;
  useEffect(() => void (wantsSeat && send(id)), [wantsSeat, id, send]); // so a link to a match is an invitation

  const find = (label: string) => <button className="find" disabled={status !== "connected"} onClick={() => send("find")}>{label}</button>;
  return <>
    <nav>
      <h1>Four in a row</h1>
      {(!own || own !== shown) && find(own ? "Back to my match" : "Find me a match")}
      <small>{view ? `Matches: ${view.matches.length}` : notice}</small>
      {view?.matches.map((match) => <a key={match.id} href={`#${match.id}`} aria-current={match === shown}>
        <Players players={match.players} me={user} />
        <small>{match === own ? "Your match" : !own && match.players.length < 2 ? "Join" : "Watch"}</small>
      </a>)}
    </nav>
    {id && <main><Match key={id} id={id} unlisted={view && !shown} playAgain={!own && find("Play again")} /></main>}
  </>;
}
