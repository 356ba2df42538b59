import { connect } from "@trunkline/client";
import { auto } from "@trunkline/client/auto";
import { VERSION } from "../server/state.ts";
import { settings } from "./settings.ts";

export const options = {
  app: settings.app,
  nodes: auto(settings.nodes as string), // picks the nearest node
  remember: import.meta.env.DEV ? "tab" : true, // in development, each window is a separate player
  version: VERSION,
} as const;

/** Asks the lobby for a match in the nearest node's region, and returns its name. */
export async function quickMatch(nickname: string) {
  const lobby = connect({ ...options, nickname, room: "lobby" });
  await lobby.ready;

  lobby.send("find");
  const { value: match } = await lobby[Symbol.asyncIterator]().next(); // the lobby's next message is its reply

  void lobby.close();
  return String(match);
}
