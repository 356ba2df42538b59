import { useRoom } from "@trunkline/rooms/react";
import { useEffect, useSyncExternalStore } from "react";
import { game, showFailure } from "./connection.ts";
import { Match, Players } from "./Match.tsx";
import { Notice } from "./Notice.tsx";

function onHashChange(notify: () => void) {
  addEventListener("hashchange", notify);
  return () => removeEventListener("hashchange", notify);
}

/** Returns the match's ID from the hash of the page's URL, or "" if there is none. */
const matchInAddress = () => location.hash.match(/^#(\w{10})$/)?.[1] ?? "";

/** Shows the lobby's list and a button that finds a match, beside the match in the URL. A user without a match takes its free seat. */
export function App() {
  const id = useSyncExternalStore(onHashChange, matchInAddress);
  const { state, status, waiting, error, find, sit } = useRoom(game.lobby);

  const matches = status === "outdated" ? undefined : state?.matches;
  const own = matches?.find(({ players }) => players.some(({ user }) => user === game.user));
  const shown = matches?.find((match) => match.id === id);

  // A link to a match is an invitation, so a visitor without a match takes its free seat.
  const wantsSeat = !own && shown?.players.length === 1;
  useEffect(() => {
    if (wantsSeat) sit(id).catch(showFailure);
  }, [wantsSeat, id, sit]);

  // The lobby may move a waiting player to a match in another region, and then unlists the match in the URL.
  const movedTo = id && !shown ? own?.id : undefined;
  useEffect(() => {
    if (movedTo) location.replace(`#${movedTo}`);
  }, [movedTo]);

  const goToMatch = () => find().then((found) => location.assign(`#${found}`), showFailure);
  const findButton = (label: string) => <button className="find" disabled={status !== "connected"} onClick={goToMatch}>{label}</button>;

  function actionFor(match: NonNullable<typeof own>) {
    if (match === own) return "Your match";
    return !own && match.players.length < 2 ? "Join" : "Watch";
  }

  return <>
    <nav>
      <h1>Four in a row</h1>
      {(!own || own !== shown) && findButton(own ? "Back to my match" : "Find me a match")}
      <small>{matches && !waiting ? `Matches: ${matches.length}` : <Notice status={status} waiting={waiting} error={error} />}</small>
      {matches?.map((match) => <a key={match.id} href={`#${match.id}`} aria-current={match === shown}>
        <Players players={match.players} />
        <small>{actionFor(match)}</small>
      </a>)}
    </nav>
    {id && <main><Match key={id} id={id} playAgain={!own && findButton("Play again")} /></main>}
  </>;
}
