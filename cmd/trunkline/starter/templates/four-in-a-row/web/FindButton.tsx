import { isRefusal } from "@trunkline/rooms/client";
import { useEffect, useRef, useState } from "react";
import { game, showFailure } from "./connection.ts";
import { Notice } from "./Notice.tsx";
import { takeInterruptedSearch, updateBeforeSearch } from "./updates.ts";

/** Joins a match in the player's region, and puts its ID in the URL. */
async function findMatch() {
  await updateBeforeSearch();
  const match = await game.match.match();
  if (location.hash === `#${match.id}`) return location.reload(); // the last opponent has reopened the same link
  location.hash = match.id;

  // This connection holds the seat while `useRoom` opens its own.
  addEventListener("hashchange", function leave() {
    if (location.hash === `#${match.id}`) return;
    removeEventListener("hashchange", leave);
    void match.close();
  });
}

export function FindButton({ label }: { label: string }) {
  const [status, setStatus] = useState<"connecting" | "outdated">();
  const button = useRef<HTMLButtonElement>(null);
  useEffect(() => {
    if (takeInterruptedSearch()) button.current!.click();
  }, []);

  function onFailed(error: unknown) {
    setStatus(isRefusal(error) && error.code === "outdated" ? "outdated" : undefined);
    showFailure(error);
  }

  function find() {
    setStatus("connecting");
    findMatch().catch(onFailed);
  }

  return <button ref={button} className="action" disabled={Boolean(status)} onClick={find}>{status ? <Notice status={status} /> : label}</button>;
}
