// The JavaScript twins of storedBackend and steadyClients in rig_roles_test.go: node roles.mjs backend|clients FIELDS_AS_JSON

import { writeSync } from "node:fs";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { directoryBucket, issueToken, serve } from "../../../sdk/js/backend/backend.js";
import { connect } from "../../../sdk/js/client/client.js";

const KIND_STATE = 2;

/** Writes a harness.Event. An epoch may be too large for a number. @param {Record<string, unknown>} event */
function emit({ Epoch = 0, ...event }) {
  writeSync(1, `{"Epoch":${Epoch},${JSON.stringify(event).slice(1)}\n`);
}

/** @param {{ Name: string, Secret: string, Dir: string, Addrs: string[] }} fields */
function runBackend({ Name, Secret, Dir, Addrs }) {
  const report = (/** @type {object} */ event) => emit({ ...event, Backend: Name, Key: String(process.pid) });
  const bucket = directoryBucket(Dir);
  /** @type {typeof bucket.create} */
  const create = async (folder, name, data) => {
    const Began = Date.now() * 1e6, created = await bucket.create(folder, name, data), record = Buffer.from(data);
    if (record[4] === KIND_STATE) {
      report({ Op: created ? "commit" : "fenced", Room: folder.replace("room-", ""), Epoch: record.readBigUInt64BE(5), N: Number(name), Began });
    }
    return created;
  };
  const log = (/** @type {string} */ line) => {
    console.error(line);
    const [, Op, Addr] = /(attached|detached) (?:to|from) ([\d.:]+)/.exec(line) ?? [];
    if (Op) report({ Op, Addr });
  };
  serve({ nodes: Addrs, secret: Secret, name: Name, plain: true, store: { ...bucket, create }, log: { info: log, warn: log, error: log } }, {
    create: (room) => void (room.data = {}),
    load(room) {
      report({ Op: "loaded", Room: room.id, Epoch: room.epoch });
      room.data = JSON.parse(String(room.saved ?? "{}"));
    },
    message(room, session, message) {
      if (String(message) === "block") {
        report({ Op: "blocked" });
        return void process.kill(process.pid, "SIGSTOP");
      }
      const n = parseInt(String(message)), runs = room.data[session.user] ??= [];
      if (runs.at(-1)?.[1] === n - 1) runs.at(-1)[1] = n;
      else runs.push([n, n]);
      session.send(`${n} ${room.epoch} ${Name}`);
    },
    save: (room) => JSON.stringify(room.data),
    release: (room) => report({ Op: "gone", Room: room.id }),
  });
}

/** Starts one client for each room, which stops after SIGUSR2. @param {{ App: string, Secret: string, Rooms: string[], Hosts: string[], Pace: number }} fields */
async function runClients({ App, Secret, Rooms, Hosts, Pace }) {
  let sending = true;
  process.on("SIGUSR2", () => sending = false);
  await Promise.all(Rooms.map(async (Room, i) => {
    const User = `js-client-${i + 1}`, report = (/** @type {object} */ event) => emit({ ...event, User, Room });
    const nodes = Hosts.map((_, k) => `http://${Hosts[(i + (i >> 1) + k) % Hosts.length]}:8080`);
    const client = connect({ nodes, app: App, room: Room, token: issueToken(Secret, { user: User, lifetime: 23 * 3600 }) });
    client.on("status", (status, why) => {
      if (status === "connected") report({ Op: "connected", Addr: client.node });
      if (status === "closed" && why?.code !== 1000) report({ Op: "failed", Text: why?.reason });
    });
    client.on("moved", ({ node }) => report({ Op: "connected", Addr: node }));
    client.on("gap", () => report({ Op: "gap" }));
    client.on("lost", ({ from, to }) => report({ Op: "gap", Lost: to - from + 1 }));
    client.on("message", (message) => {
      const [n, Epoch, Backend] = String(message).split(" ");
      report({ Op: "answer", N: Number(n), Epoch, Backend });
    });
    let sent = 0;
    for (; sending; await sleep(Pace / 1e6)) {
      report({ Op: "sent", N: ++sent });
      client.send(String(sent));
    }
    while (client.buffered) await sleep(10);
    report({ Op: "acknowledged", N: sent });
    await client.close();
  }));
}

await (process.argv[2] === "backend" ? runBackend : runClients)(JSON.parse(process.argv[3]));
