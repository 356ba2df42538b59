// A client of test/formats/testdata/typed.mjs, on the packages of the given checkout. It makes a call for each input line "BAG CALL INPUT",
// and prints the outcome, the last event and the view.
//
//   node typed-client.mjs CHECKOUT URL APP TOKEN

import { createRequire } from "node:module";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";

const [checkout, nodes, app, token] = process.argv.slice(2);
const entry = pathToFileURL(resolve(checkout, "sdk/js/rooms/page/client.js"));
const { connect, isRefusal } = await import(entry.href);
const game = await connect({ nodes, app, token, WebSocket: createRequire(entry)("ws") });

for await (const line of createInterface({ input: process.stdin })) {
  const [id, call, input] = line.split(" ");
  const bag = game.bag(id);
  let event;
  const unsubscribe = bag.on("added", (item) => event = item);
  const outcome = await bag[call](input).catch((error) => isRefusal(error) ? error.code : error.outcome);
  unsubscribe();
  console.log(JSON.stringify({ outcome: String(outcome), event, ...bag.state }));
}
