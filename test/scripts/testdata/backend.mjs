// Starts the backends that the Go test orders, on its clock and network. The test decides what their handlers and their stores do.

import { run, send } from "../../jsbubble/bubble.mjs";
import { once } from "node:events";
import { CloseError, serve } from "../../../sdk/js/backend/backend.js";

/** @typedef {{ Op: string, Folder?: string, Name?: string, Data?: string }} Call `Data` is in base 64 */
/** @typedef {{ Text?: string, Data?: string, Names?: string[], Found?: boolean, Error?: string }} Reply */
/** @typedef {{ Storeless: boolean, Handlers: string[] | null, SaveEvery: number, PauseAfter: number, RejoinWait: number, Keep: number }} Setup */
/** @typedef {(call: Call) => Promise<Reply>} Ask */

const TOO_LARGE = Buffer.alloc(65 << 20);

/** @param {Ask} ask */
const bucketOf = (ask) => ({
  create: async (Folder, Name, data) => !(await ask({ Op: "create", Folder, Name, Data: data.toString("base64") })).Found,
  read: (Folder, Name) => ask({ Op: "read", Folder, Name }).then(({ Found, Data }) => Found ? Buffer.from(Data, "base64") : undefined),
  list: async (Folder) => (await ask({ Op: "list", Folder })).Names ?? [],
  delete: async (Folder, Name) => void await ask({ Op: "delete", Folder, Name }),
});

/** Posts until the room refuses, and returns how many posts it has accepted. */
function fill(room, target, count, size) {
  for (let accepted = 0; accepted < count; accepted++) {
    try {
      room.post(target, "x".repeat(size));
    } catch {
      return accepted;
    }
  }
  return count;
}

/** Says whether the room could make some posts. */
function checkPosts(room, target, count, size) {
  try {
    room.checkPosts(Array.from({ length: count }, () => ({ target, data: Buffer.alloc(size) })));
    return "[fits]";
  } catch (error) {
    return error.name === "QuotaExceededError" ? "[full]" : "[error]";
  }
}

/** Tells the script the result of `room.committed`. @param {Ask} ask */
async function reportCommit(ask, room, Name) {
  let result = "error";
  try {
    result = String(await room.committed());
  } catch (error) {
    await ask({ Op: "log", Name: String(error) });
  }
  await ask({ Op: "confirmed", Name, Data: btoa(result) });
}

/** @param {Ask} ask @param {string[]} optional */
function kindsOf(ask, optional) {
  const names = optional.find((word) => word.startsWith("kinds="))?.slice("kinds=".length).split(",") ?? [];
  const kinds = Object.fromEntries(names.map((name) => [name, handlersOf(ask, optional, `${name}/`)]));
  return { ...!optional.includes("onlyKinds") && handlersOf(ask, optional, ""), kinds };
}

/** @param {Ask} ask @param {string[]} optional the names of further handlers @param {string} prefix for the names that the script sees */
function handlersOf(ask, optional, prefix) {
  function startTicks(room, ms) {
    const stop = room.every(ms, async () => (await obey(room, "tick")).stop && stop());
  }
  async function obey(room, name, actions) {
    const Name = name === "save" ? name : prefix + name;
    const response = { status: 200, padding: 0, stop: false, continue: false, linger: false };
    for (const action of (actions ?? (await ask({ Op: "handler", Name })).Text).split(", ")) {
      const [verb, argument, ...rest] = action.split(" ");
      if (verb === "add") room.data += argument;
      else if (verb === "clear") room.data = "";
      else if (verb === "alarm") room.setAlarm(Date.now() + Number(argument));
      else if (verb === "release") room.release();
      else if (verb === "delete") room.delete();
      else if (verb === "status" || verb === "padding") response[verb] = Number(argument);
      else if (verb === "every") startTicks(room, Number(argument));
      else if (verb === "stop" || verb === "continue" || verb === "linger") response[verb] = true;
      else if (verb === "close") room.sessions.find(({ user }) => user === argument).close(4600);
      else if (verb === "broadcast") room.broadcast(Buffer.alloc(Number(argument)));
      else if (verb === "kind") room.data += room.kind;
      else if (verb === "post") room.post(argument, rest[0], { region: rest[1]?.replace("region=", "") });
      else if (verb === "fetch") await room.fetch("bag", "/", { timeout: Number(argument ?? 60_000) });
      else if (verb === "fill") room.data += fill(room, argument, ...rest.map(Number));
      else if (verb === "check") room.data += checkPosts(room, argument, ...rest.map(Number));
      else if (verb === "confirm") reportCommit(ask, room, argument).catch(() => {}); // the backend may have crashed
      else if (verb === "refuse") throw new CloseError(Number(argument), rest[0]);
      else if (verb) throw new Error(action);
    }
    return response;
  }
  function start(room, name) {
    room.data = String(room.saved ?? "");
    return obey(room, name);
  }
  async function request(room, { headers, signal }) {
    const name = headers.get("name"), { status, padding, linger } = await obey(room, `request ${name}`, headers.get("actions"));
    if (linger) {
      if (!signal.aborted) await once(signal, "abort");
      await obey(room, `canceled ${name}`);
    }
    return new Response(room.data + " ".repeat(padding), { status, headers: { answers: name } });
  }
  return {
    create: (room, _user, data) => start(room, `create ${data}`.trim()),
    load: (room) => start(room, `load "${room.saved ?? ""}"`),
    join: (room, { user }) => obey(room, `join ${user}`),
    leave: (room, { user }) => obey(room, `leave ${user}`),
    message: (room, { user }, data) => obey(room, `message ${user} ${data}`),
    alarm: (room, { retries }) => obey(room, `alarm ${retries}${room.alarm ? " still set" : ""}`),
    async save(room) {
      await obey(room, "save");
      if (room.data.includes("!")) throw new Error("the content cannot be saved");
      return room.data.includes("*") ? TOO_LARGE : room.data;
    },
    release: (room) => obey(room, "gone"),
    ...optional.includes("disconnect") && {
      disconnect: (room, { user, connected }) => obey(room, `disconnect ${user} ${connected}`),
      reconnect: (room, { user, connected }, { gap }) => obey(room, `reconnect ${user} ${connected}${gap ? " gap" : ""}`),
    },
    ...optional.includes("rejoined") && { rejoined: (room) => obey(room, "rejoined") },
    ...optional.includes("error") && {
      async error(room, _error, { handler, session }) {
        const answer = await obey(room, `error in ${handler} ${session?.user ?? ""}`.trim());
        return answer.continue ? "continue" : "reload";
      },
    },
    ...optional.includes("postFailed") && { postFailed: (room, { target, data, reason }) => obey(room, `postFailed ${target} ${data} ${reason}`) },
    ...!optional.includes("postless") && { post: (room, data, { from, kind }) => obey(room, `post ${from} ${data} ${kind}`.trim()) },
    ...!optional.includes("requestless") && { request },
  };
}

/** The backends, by the address of their node. */
const backends = new Map();
/** The calls that wait for their reply, by their ID. @type {Map<number, (reply: Reply) => void>} */
const waiting = new Map();
let lastID = 0;

/** @param {string} Node @param {Setup} Setup */
function startBackend(Node, Setup) {
  /** @type {Ask} */
  const ask = (call) => new Promise((resolve, reject) => {
    waiting.set(++lastID, (reply) => reply.Error ? reject(new Error(reply.Error)) : resolve(reply));
    send({ Backend: Node, ID: lastID, ...call });
  });
  const print = (...parts) => ask({ Op: "log", Name: parts.map(String).join(" ") }).catch(() => {});
  const log = { info() {}, warn: print, error: print };
  const times = { saveEvery: Setup.SaveEvery || undefined, pauseAfter: Setup.PauseAfter || undefined, rejoinWait: Setup.RejoinWait || undefined };
  const store = Setup.Storeless ? false : bucketOf(ask);
  const options = { nodes: Node, secret: "s", plain: true, stayAtNode: true, log, store, keep: Setup.Keep || undefined, ...times };
  const backend = serve(options, kindsOf(ask, Setup.Handlers ?? []));
  backend.closed.catch(print);
  backends.set(Node, backend);
}

await run(({ Backend, Setup, Reply }) => {
  if (Setup) return startBackend(Backend, Setup);
  if (!Reply) return void backends.get(Backend).close().catch(() => {});
  waiting.get(Reply.ID)(Reply);
  waiting.delete(Reply.ID);
});
