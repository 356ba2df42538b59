import { useSyncExternalStore } from "react";
import { FindButton } from "./FindButton.tsx";
import { Match } from "./Match.tsx";
import { Nickname } from "./Nickname.tsx";

function onHashChange(notify: () => void) {
  addEventListener("hashchange", notify);
  return () => removeEventListener("hashchange", notify);
}

/** Returns the match ID from the URL hash, or "" if there is none. */
const matchInAddress = () => location.hash.match(/^#([\w-]{1,40})$/)?.[1] ?? "";

/** Opens a private match. `match()` offers only the rooms that it has named itself. */
function invite() {
  location.hash = `invite-${crypto.getRandomValues(new BigUint64Array(1))[0].toString(36)}`;
}

/** Shows the match that the URL names, or else the menu. */
export function App() {
  const id = useSyncExternalStore(onHashChange, matchInAddress);

  if (!id) return <nav>
    <h1>Four in a row</h1>
    <FindButton label="Find me a match" />
    <button className="action" onClick={invite}>Invite a friend</button>
  </nav>;

  return <>
    <nav>
      <h1>Four in a row</h1>
      <Nickname id={id} />
      <a href="#">Back to the menu</a>
    </nav>
    <main><Match key={id} id={id} /></main>
  </>;
}
