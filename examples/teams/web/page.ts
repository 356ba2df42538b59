// The menu: the queue, party links, live matches and the leaderboard.
import { connect } from "@trunkline/rooms/play";
import type { rooms } from "../server/rooms.ts";
import { showMatch } from "./match.ts";
import { $, item, report } from "./dom.ts";

const game = await connect<typeof rooms>({ remember: "tab" }); // each window is a separate player
const queue = game.queue(), ladder = game.ladder();
let shown: string | undefined;

function search(party?: string) {
  const link = $<HTMLAnchorElement>("#invite a");
  link.href = link.textContent = party ? `${location.origin}/#${party}` : "";
  queue.search(party).catch(report);
}

$("#solo").onclick = () => search();
$("#party").onclick = () => search(crypto.randomUUID());
$("#cancel").onclick = () => queue.cancel().catch(report);
if (location.hash) search(location.hash.slice(1));
history.replaceState(null, "", "/");

queue.subscribe(() => {
  if (queue.error) report(queue.error);
  if (!queue.state) return;
  const { isWaiting, match, live } = queue.state;
  $("#solo").hidden = $("#party").hidden = isWaiting || Boolean(match);
  $("#cancel").hidden = !isWaiting;
  $("#invite").hidden = !isWaiting || !$("#invite a").textContent;

  $("#live").replaceChildren(...live.map(({ id, members }) => {
    const button = document.createElement("button");
    button.textContent = `${id === match ? "Return to" : "Watch"} ${members.map(({ name }) => name).join(", ")}`;
    button.onclick = () => showMatch(id === match ? game.match(id) : game.match.spectate(id), game.user);
    return item(button);
  }));
  if (match && match !== shown) showMatch(game.match(shown = match), game.user);
});

ladder.subscribe(() => {
  const { top = [], me } = ladder.state ?? {};
  $("#rating").textContent = me ? `Your rating is ${me.rating}.` : "";
  $("#top").replaceChildren(...top.map(({ name, wins, rating }) => item(`${name}: ${wins} won, rated ${rating}`)));
});
