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
  const regions: { region: string; host: string }[] = await (await fetch(`${node}/discovery/v2/ping`)).json();
  return regions.find(({ host }) => host === new URL(node).hostname)?.region ?? "";
}

/** Asks the lobby for a match in the region of the nearest node, and returns its name. */
export async function quickMatch(nickname: string) {
  const lobby = connect({ ...options, nickname, room: "lobby" });
  await lobby.ready;
  lobby.send(await regionOfNode(lobby.node).catch(() => ""));
  const { value: match } = await lobby[Symbol.asyncIterator]().next();
  void lobby.close();
  return String(match);
}
