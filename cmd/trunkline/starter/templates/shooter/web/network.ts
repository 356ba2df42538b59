import { connect } from "@trunkline/client";
import { auto } from "@trunkline/client/auto";
import { VERSION } from "../server/state.ts";
import { settings } from "./settings.ts";

export const options = {
  app: settings.app,
  nodes: auto(settings.nodes as string), // the nearest node of the cluster
  remember: import.meta.env.DEV ? "tab" : true, // while you develop, each window is another player
  version: VERSION,
} as const;

/** Asks the lobby for a match in the region of the nearest node, and returns its name. */
export async function quickMatch(nickname: string) {
  const lobby = connect({ ...options, nickname, room: "lobby" });
  await lobby.ready;

  lobby.send("find");
  const { value: match } = await lobby[Symbol.asyncIterator]().next(); // the lobby's next message is its answer

  void lobby.close();
  return String(match);
}
