import { connect, isRefusal } from "@trunkline/rooms/client";
import { VERSION } from "../server/game.ts";
import type { rooms } from "../server/rooms.ts";
import { settings } from "./settings.ts";

export const game = await connect<typeof rooms>({
  ...settings,
  version: VERSION,
  remember: import.meta.env.DEV ? "tab" : true, // while you develop, each window is another player
});

/** Rethrows any error but a refusal. A refused call has changed nothing, and the room's view already shows why. */
export function ignoreRefusal(error: unknown) {
  if (!isRefusal(error)) throw error;
}
