// Uses room 1 of a directory with the JavaScript SDK of a checkout, and prints the room's content or the error.
//
//	node deltas.mjs CHECKOUT DIR read|open|commit|deltas

import { resolve } from "node:path";
import { pathToFileURL } from "node:url";

const [checkout, dir, action] = process.argv.slice(2);
const { Rope, directoryBucket, openStore, readRoom } = await import(pathToFileURL(resolve(checkout, "sdk/js/backend/backend.js")));

async function act(bucket) {
  if (action === "read") return (await readRoom(bucket, "1")).content;
  const { writer, state } = await openStore(bucket, "1", 1n);
  if (action === "commit") await writer.commit(state);
  if (action === "deltas") {
    let content = new Rope(".".repeat(1000));
    for (const text of "abc") await writer.commit({ content: content = content.edit([[0, content.length], text]) });
  }
  return state.content;
}

console.log(String(await act(directoryBucket(dir)).catch((error) => error)));
