import { useRoom } from "@trunkline/rooms/react";
import { useSyncExternalStore } from "react";
import { game, showFailure } from "./connection.ts";
import { Match, Players } from "./Match.tsx";
import { Nickname } from "./Nickname.tsx";
import { Notice } from "./Notice.tsx";

function onHashChange(notify: () => void) {
  addEventListener("hashchange", notify);
  return () => removeEventListener("hashchange", notify);
}

/** Returns the match ID from the URL hash, or "" if there is none. */
const matchInAddress = () => location.hash.match(/^#(\w{10})$/)?.[1] ?? "";

const goTo = (id: string) => location.assign(`#${id}`);

/** Shows the lobby next to the match that the URL names. */
export function App() {
  const id = useSyncExternalStore(onHashChange, matchInAddress);
  const { state, status, waiting, error, find, invite } = useRoom(game.lobby);

  const matches = status === "outdated" ? undefined : state?.matches;
  const own = matches?.find(({ players }) => players.some(({ user }) => user === game.user));
  const hasOpponent = own?.players.length === 2;

  const button = (label: string, getMatch: () => Promise<string>) =>
    <button className="find" disabled={status !== "connected"} onClick={() => getMatch().then(goTo, showFailure)}>{label}</button>;

  function actionFor(match: NonNullable<typeof own>) {
    if (match === own) return "Your match";
    return !hasOpponent && match.players.length < 2 ? "Join" : "Watch";
  }

  return <>
    <nav>
      <h1>Four in a row</h1>
      {state && <Nickname key={state.name} name={state.name} />}
      {own && own.id !== id && button("Back to my match", async () => own.id)}
      {(!own || own.reserved) && button("Find me a match", find)}
      {!hasOpponent && !own?.reserved && button("Invite a friend", invite)}
      <small>{matches && !waiting && !error ? `Matches: ${matches.length}` : <Notice status={status} waiting={waiting} error={error} />}</small>
      {matches?.map((match) => <a key={match.id} href={`#${match.id}`} aria-current={match.id === id}>
        <Players players={match.players} />
        <small>{actionFor(match)}</small>
      </a>)}
    </nav>
    {id && <main>
      <Match key={id} id={id} ownId={own?.id} maySit={!hasOpponent} playAgain={!own && button("Play again", find)} />
    </main>}
  </>;
}
