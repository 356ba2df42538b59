// The JavaScript twins of storedBackend and steadyClients in rig_roles_test.go: node roles.mjs backend|clients FIELDS_AS_JSON

import { randomUUID } from "node:crypto";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { directoryBucket, issueToken, serve } from "../../../sdk/js/backend/backend.js";
import { connect } from "../../../sdk/js/client/client.js";
import { writeLine } from "../../harness/write-line.mjs";

const KIND_STATE = 2;
const ALARM_PERIOD = 5000, ALARM_CRASHES = 2, CRASH_STATUS = 3; // see tally_roles_test.go

/** Writes a harness.Event. An epoch may be too large for a number. @param {Record<string, unknown>} event */
function emit({ Epoch = 0, ...event }) {
  writeLine(`{"Epoch":${Epoch},${JSON.stringify(event).slice(1)}`);
}

/** The twin of roomContent.apply. @param {Record<string, number[][]>} content @param {string} user @param {number} n */
function apply(content, user, n) {
  const runs = content[user] ??= [], last = runs.at(-1);
  if (last?.[1] === n - 1) last[1] = n;
  else runs.push([n, n]);
}

/** The twin of ledgerOf. @param {string} tally */
const ledgerOf = (tally) => `ledger${tally.charCodeAt(tally.length - 1) % 3}`;

/** The twin of harness.RemoteBucket. @param {ReturnType<typeof directoryBucket>} bucket @param {number} ms */
function slow(bucket, ms) {
  const delayed = (/** @type {Function} */ call) => async (/** @type {unknown[]} */ ...args) => {
    await sleep(ms); // the latency of a distant store
    return call(...args);
  };
  if (ms === 0) return bucket;
  return { ...bucket, create: delayed(bucket.create), read: delayed(bucket.read), list: delayed(bucket.list), delete: delayed(bucket.delete) };
}

/**
 * @param {{ Name: string, Secret: string, Dir: string, Addrs: string[], Version: string, ReleaseAfter: number, Tick: number,
 *   StoreDelay: number, Grace: number, SaveEvery: number, Posts: boolean }} fields
 */
function runBackend({ Name, Secret, Dir, Addrs, Version, ReleaseAfter, Tick, StoreDelay, Grace, SaveEvery, Posts }) {
  const report = (/** @type {object} */ event) => emit({ ...event, Backend: Name, Key: String(process.pid) });
  const bucket = directoryBucket(Dir);
  /** By folder, the event of a state that is no commit until the writer has read its own seal again. @type {Map<string, object>} */
  const unconfirmed = new Map();
  /** @type {typeof bucket.read} */
  const read = async (folder, name) => {
    const event = unconfirmed.get(folder);
    unconfirmed.delete(folder);
    const data = await bucket.read(folder, name);
    if (event) report({ Op: data ? "commit" : "fenced", ...event });
    return data;
  };
  /** @type {typeof bucket.create} */
  const create = async (folder, name, data) => {
    const Began = Date.now() * 1e6, created = await bucket.create(folder, name, data), record = Buffer.from(data);
    if (record[4] === KIND_STATE) {
      const event = { Room: folder.replace("room-", ""), Epoch: record.readBigUInt64BE(5), N: Number(name), Began };
      if (created) unconfirmed.set(folder, event);
      else report({ Op: "fenced", ...event });
    }
    return created;
  };
  const log = (/** @type {string} */ line) => {
    console.error(line);
    const [, Op, Addr] = /(attached|detached) (?:to|from) ([\d.:]+)/.exec(line) ?? [];
    if (Op) report({ Op, Addr });
  };
  serve({
    nodes: Addrs, secret: Secret, name: Name, plain: true, log: { info: log, warn: log, error: log },
    store: slow({ ...bucket, create, read }, StoreDelay / 1e6), version: Version || undefined,
    releaseAfter: ReleaseAfter / 1e6 || undefined,
    ...Tick && { grace: Grace / 1e6 || undefined, saveEvery: SaveEvery / 1e6 || undefined }, // the last release rejects these names
  }, handlers(Name, Version, Posts, report, (room) => startTicks(room, Tick / 1e6, unconfirmed, report)));
}

/** @param {any} room @param {number} ms @param {Map<string, object>} unconfirmed @param {(event: object) => void} report */
function startTicks(room, ms, unconfirmed, report) {
  if (ms === 0) return;
  let reported = false;
  room.every(ms, () => {
    apply(room.data, "ticks", (room.data.ticks?.[0][1] ?? 0) + 1);
    if (reported || !unconfirmed.has(`room-${room.id}`)) return;
    reported = true;
    report({ Op: "JavaScript has ticked during a commit", Room: room.id });
  });
}

/**
 * @param {string} name @param {string} version @param {boolean} posts
 * @param {(event: object) => void} report @param {(room: unknown) => void} start
 * @returns {Parameters<typeof serve>[1]}
 */
function handlers(name, version, posts, report, start) {
  /** By room, a name for its present load. @type {Map<string, string>} */
  const loads = new Map();
  const crashIn = (/** @type {string} */ handler, /** @type {{ id: string }} */ room) => {
    if (!room.id.startsWith(handler)) return;
    report({ Op: "crashed", Room: room.id });
    process.exit(CRASH_STATUS);
  };
  const countAlarm = (/** @type {any} */ room, /** @type {string} */ Op, /** @type {number} */ N) => {
    report({ Op, Room: room.id, N, At: Date.now() * 1e6 + 1000 }); // the last term outweighs the rounding of so large a number
    apply(room.data, "alarms", N);
    room.setAlarm((N + 1) * ALARM_PERIOD);
  };
  return {
    create(room) {
      room.data = {};
      loads.set(room.id, `${name}/${randomUUID()}`);
      start(room);
    },
    load(room) {
      report({ Op: "loaded", Room: room.id, Epoch: room.epoch, Text: version });
      crashIn("load", room);
      room.data = JSON.parse(String(room.saved ?? "{}"));
      loads.set(room.id, `${name}/${randomUUID()}`);
      start(room);
    },
    join: (room) => crashIn("join", room),
    message(room, session, message) {
      crashIn("message", room);
      if (String(message) === "block") {
        report({ Op: "blocked" });
        return void process.kill(process.pid, "SIGSTOP");
      }
      const n = parseInt(String(message));
      apply(room.data, session.user, n);
      emit({ Op: "handled", User: session.user, N: n, Backend: loads.get(room.id) });
      session.send(`${n} ${room.epoch} ${name}`);
    },
    async request(room, request) {
      crashIn("request", room);
      const body = await request.text();
      if (body === "stop") room.setAlarm(null);
      else apply(room.data, "requests", Number(body) || 0);
      if (posts && body !== "stop" && room.name.startsWith("tally")) room.post(ledgerOf(room.name), String(Number(body) || 0));
      if (body === "tomorrow") room.setAlarm(Date.now() + 24 * 3600_000);
      if (body === "throw") throw new Error("thrown on request");
      if (body === "1") countAlarm(room, "alarm set", Math.floor(Date.now() / ALARM_PERIOD));
      return Response.json(room.data.requests);
    },
    alarm(room, { retries }) {
      if (retries < ALARM_CRASHES) crashIn("alarm", room);
      if (room.id.startsWith("alarm")) report({ Op: "alarm survived", Room: room.id });
      else countAlarm(room, "alarm", room.data.alarms[0][1] + 1);
    },
    ...posts && { post: (room, data, { from }) => apply(room.data, from, Number(data)) },
    save: (room) => JSON.stringify(room.data),
    release: (room) => report({ Op: "gone", Room: room.id }),
  };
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
    for (; sending; await sleep(Pace / 1e6)) { // the client's rate of messages
      report({ Op: "sent", N: ++sent });
      client.send(String(sent));
    }
    while (client.buffered) await sleep(10); // an acknowledgement has no event, so this polls
    report({ Op: "acknowledged", N: sent });
    await client.close();
  }));
}

await (process.argv[2] === "backend" ? runBackend : runClients)(JSON.parse(process.argv[3]));
