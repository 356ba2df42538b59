import { type Snapshot, isRefusal } from "@trunkline/rooms/client";
import { useEffect } from "react";
import { explainWait } from "./waiting.ts";

/** Reloads the page if the server has a different build. The script name contains a content hash, so this cannot loop. */
async function reloadIfDeployed() {
  const script = document.querySelector("script[type=module]")!.getAttribute("src")!;
  const page = await fetch(location.href, { cache: "reload" })
    .then((response) => response.ok ? response.text() : "")
    .catch(() => ""); // the server may be down during a deploy

  if (page && !page.includes(script)) location.reload();
}

/** Shows a status, such as "Connecting…" or an error, in place of a room. An outdated client polls for a new build and reloads. */
export function Notice({ status, waiting, error }: Partial<Snapshot<unknown>>) {
  useEffect(() => {
    if (status !== "outdated") return;
    const timer = setInterval(reloadIfDeployed, 2000);
    return () => clearInterval(timer);
  }, [status]);

  if (status === "outdated") return "Updating the game…";
  if (isRefusal(error)) return error.code === "deleted" ? "This match is over" : "This match already has two players";
  return error?.message ?? explainWait(waiting) ?? (status === "connecting" ? "Connecting…" : "Waiting for the server…");
}
