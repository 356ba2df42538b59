import { auto } from "@trunkline/client/auto";
import { CallError, connect, isRefusal } from "@trunkline/rooms/client";
import { VERSION } from "../server/game.ts";
import type { rooms } from "../server/rooms.ts";
import { settings } from "./settings.ts";

export const game = await connect<typeof rooms>({
  app: settings.app,
  nodes: auto(settings.nodes as string), // the nearest node of the cluster
  version: VERSION,
  remember: import.meta.env.DEV ? "tab" : true, // while you develop, each window is another player
});

/** Tells the player that a call has failed or timed out. A refusal needs no message, because the room's view already shows why. */
export function showFailure(error: unknown) {
  if (isRefusal(error)) return;
  if (error instanceof CallError && error.outcome === "failed") history.replaceState(null, ""); // a reload must not replay a failed move
  console.warn("Room call failed:", error);
  document.getElementById("failure")!.showPopover();
}
