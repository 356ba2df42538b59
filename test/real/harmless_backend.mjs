// The JavaScript twin of harmlessBackend in harmless_backend_test.go. It also has other work, in slices between turns of the event loop.

import { readFileSync } from "node:fs";
import { directoryBucket, serve } from "../../sdk/js/backend/backend.js";
import { writeLine } from "../harness/write-line.mjs";

const { Tunnel, Secrets, CertFile, Dir, Mode, Version } = JSON.parse(process.argv[2]);
const emit = (event) => writeLine(JSON.stringify(event));
const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms); // as work would, without using a processor

let hasBlocked = false; // a room that is still loading when its tunnel ends is loaded again

async function slowCall(handler) {
  emit({ Op: "began", Text: handler });
  if (Mode === "slow") await new Promise(() => {});
  if (Mode !== "blocks" || hasBlocked) return;
  hasBlocked = true;
  block(16_500);
  emit({ Op: "unblocked" });
}

if (Mode === "busy") setImmediate(function slice() {
  block(2);
  setImmediate(slice);
});

await Promise.all(Secrets.map((secret, app) => serve({
  nodes: Tunnel, secret, plain: !CertFile, tls: CertFile ? { ca: readFileSync(CertFile) } : {}, grace: 200, store: Dir ? directoryBucket(Dir) : false,
  functionTimeout: Infinity,
  version: Version || undefined,
  log: { ...console, warn: (text) => /was running in a crash/.test(text) && emit({ Op: "postponed" }) },
}, {
  async load(room) {
    if (room.name === "slow-load") await slowCall("load");
    if (room.name.startsWith("match")) room.every(1000 / 30, () => {
      emit({ Op: "tick", N: app });
      if (Mode === "throws") throw new Error("a bug in the tick");
    });
  },
  async message(room, session, data) {
    if (String(data) !== "question") return;
    if (room.name === "slow-message") await slowCall("message");
    session.send("answer");
  },
  save: () => "",
}).ready));
emit({ Op: "attached" });
