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

async function regionOfNode(node: string) {
  const response = await fetch(`${node}/discovery/v2/ping`);
  const regions: { region: string; host: string }[] = await response.json();
  return regions.find(({ host }) => host === new URL(node).hostname)?.region ?? "";
}

/** Asks the lobby for a match in the region of the nearest node, and returns its name. */
export async function quickMatch(nickname: string) {
  const lobby = connect({ ...options, nickname, room: "lobby" });
  await lobby.ready;

  const region = await regionOfNode(lobby.node).catch(() => "");
  lobby.send(region);
  const { value: match } = await lobby[Symbol.asyncIterator]().next(); // the lobby's next message is its answer

  void lobby.close();
  return String(match);
}
