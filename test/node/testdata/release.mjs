// One release of the game in rollout_game_test.go, which describes the settings and has the same game in Go.
import { setTimeout as sleep } from "node:timers/promises";
import { CloseError, directoryBucket, serve } from "../../../sdk/js/backend/backend.js";

const { Node, Secret, Store, Name, Version, Fault, Room, Kinds, LoadMillis, HasDryRun, FunctionTimeout } = JSON.parse(process.argv[2]);
/** @param {{ name: string, kind: string }} room @param {string} fault */
const has = (room, fault) => Fault === fault && (!Room || Room === room.name || Room === room.kind);
const blocking = new WeakSet();
const nap = new Int32Array(new SharedArrayBuffer(4));

const handlers = {
  async load(room) {
    await sleep(LoadMillis); // a slow load is the subject
    if (has(room, "load")) throw new Error("cannot read the save");
    if (has(room, "refuse") || has(room, "close")) throw new CloseError(4600, "go away");
    if (has(room, "hang")) await new Promise(() => {});
    if (has(room, "write")) await room.fetch("other", "/", { method: "POST" });
    if (has(room, "fetch")) {
      await room.fetch("other");
      if (await room.fetch("other", "/", { method: "POST" }).catch(() => false)) throw new Error("a copy has changed another room");
    }
    room.data = Number(room.saved ?? 0);
    if (room.epoch === 0n) {
      room.data += 1000;
      room.broadcast("from a copy");
      room.post("witness", "from a copy");
      room.setAlarm(Date.now());
    }
    const loaded = Date.now();
    room.every(20, () => {
      while (has(room, "block") && blocking.has(room)) Atomics.wait(nap, 0, 0, 20);
      const isLate = has(room, "late") && Date.now() - loaded > 1000;
      if (has(room, "tick") || has(room, "survived") || isLate) throw new Error("cannot tick");
      if (has(room, "crash")) process.exit(1);
    });
  },
  ...HasDryRun && { dryRun() {} },
  join(room) {
    if (has(room, "join")) throw new Error("cannot join");
  },
  async message(room, session, message) {
    if (String(message) === "wait" && has(room, "stuck")) await new Promise(() => {});
    if (String(message) === "block") return void blocking.add(room);
    if (String(message) === "fail") throw new Error("cannot handle the message");
    session.send(`${Name} ${++room.data}`);
  },
  request(room) {
    room.release();
    return new Response();
  },
  alarm(room) {
    room.delete();
  },
  save(room) {
    if (has(room, "save")) throw new Error("cannot save");
    return String(room.data);
  },
  error: (room) => has(room, "survived") ? "continue" : "reload",
};

const kinds = Object.fromEntries((Kinds ?? []).map((kind) => [kind, handlers]));
const functionTimeout = FunctionTimeout ? Number(FunctionTimeout) : undefined;
serve({ nodes: Node, plain: true, secret: Secret, name: Name, version: Version, store: directoryBucket(Store), functionTimeout }, { ...handlers, kinds });
