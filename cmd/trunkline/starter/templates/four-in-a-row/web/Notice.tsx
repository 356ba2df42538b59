import { type Snapshot, isRefusal } from "@trunkline/rooms/client";
import { useEffect } from "react";
import { explainWait } from "./waiting.ts";

/** Reloads the page if the host has another build. Each build's script has its own hash in its name, so the reloads cannot loop. */
async function reloadIfDeployed() {
  const script = document.querySelector("script[type=module]")!.getAttribute("src")!;
  const page = await fetch(location.href, { cache: "reload" })
    .then((response) => response.ok ? response.text() : "")
    .catch(() => ""); // the host may be down during the deploy

  if (page && !page.includes(script)) location.reload();
}

/** Shows a text instead of a room, such as "Connecting…" or an error. While the page is outdated, it polls for a new build and reloads. */
export function Notice({ status, waiting, error }: Omit<Snapshot<unknown>, "state">) {
  useEffect(() => {
    if (status !== "outdated") return;
    const timer = setInterval(reloadIfDeployed, 2000);
    return () => clearInterval(timer);
  }, [status]);

  if (status === "outdated") return "Updating the game…";
  if (isRefusal(error)) return "This match is over, or the link is wrong";
  return error?.message ?? explainWait(waiting) ?? (status === "connecting" ? "Connecting…" : "Waiting for the server…");
}
