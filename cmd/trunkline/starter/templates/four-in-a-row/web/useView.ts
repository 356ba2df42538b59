import { useRoom } from "@trunkline/client/react";
import { useEffect, useState } from "react";
import { VERSION } from "../server/game.ts";
import { settings } from "./settings.ts";

const options = {
  ...settings,
  remember: import.meta.env.DEV ? "tab" : true, // while you develop, each window is another player
  version: String(VERSION),
} as const;

/** Reloads only if the host has another build than the running one, whose script has a hash in its name. So it never loops. */
async function reloadIfDeployed() {
  const script = document.querySelector("script[type=module]")!.getAttribute("src")!;
  const page = await fetch(location.href, { cache: "reload" }).then((response) => response.ok ? response.text() : "").catch(() => "");
  if (page && !page.includes(script)) location.reload();
}

/** Joins a room, and returns its latest view. While the backend has another version than the page, there is only a notice. */
export function useView<View extends { version: number }>(id: string, onView?: (view: View) => void) {
  const [view, setView] = useState<View>();
  const room = useRoom({ ...options, room: id, onMessage(message) {
    const next: View = JSON.parse(String(message));
    setView(next);
    if (next.version === VERSION) onView?.(next);
  } });
  const outdated = view !== undefined && view.version !== VERSION;
  useEffect(() => {
    if (!outdated) return;
    const timer = setInterval(reloadIfDeployed, 2000);
    return () => clearInterval(timer);
  }, [outdated]);
  return { room, view: outdated ? undefined : view, notice: outdated ? "Updating the game…" : room.why?.reason || "Connecting…" };
}
