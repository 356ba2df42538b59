// Starts a real node, backends and clients for the tests of the backend.

import { execFile, spawn } from "node:child_process";
import { createHash, randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { format, promisify } from "node:util";
import WebSocket from "ws";
import { issueToken, serve } from "../backend/backend.js";
import { connect, createRoom } from "../client/client.js";

export const BINARY = fileURLToPath(new URL("../../../bin/trunkline", import.meta.url));

/** A node's flag for tests in which no backend dies. A busy machine then ends no lease, and moves no room. */
export const LONG_GRACE = "--grace=25s";

/** Returns the first truthy result of the condition, which may be asynchronous. */
export async function until(condition, limit = 60_000) {
  for (const deadline = Date.now() + limit; ; await sleep(2)) {
    const result = await condition();
    if (result) return result;
    if (Date.now() > deadline) throw new Error(`timed out waiting for ${condition}`);
  }
}

/** Returns a bucket with one folder. */
export function memoryBucket(files = new Map()) {
  return {
    create: async (_, name, data) => !files.has(name) && Boolean(files.set(name, data)),
    read: async (_, name) => files.get(name),
    list: async () => [...files.keys()],
    delete: async (_, name) => files.delete(name),
  };
}

/** Starts `trunkline dev` on free ports. `make build` creates the binary. */
export const startNode = (...flags) => startBinary(BINARY, ...flags);

/** Is like `startNode` for another build. @param {string} binary @param {string[]} flags */
export const startBinary = (binary, ...flags) => launch(binary, () => ["dev", ...flags]);

/** Starts `trunkline serve`, which contains crashes and requires `createApp`. */
export async function startServingNode() {
  const node = await launch(BINARY, (dir) => ["serve", "--data-dir", join(dir, "data"), "--advertise-addr=127.0.0.1", "--tls=off"]);
  const createApp = (secret) => {
    const name = `game-${randomUUID().slice(0, 8)}`, file = join(node.dir, name);
    writeFileSync(file, secret, { mode: 0o600 });
    return promisify(execFile)(BINARY, ["apps", "create", name, "--secret-file", file, "--admin", node.admin]);
  };
  return { ...node, createApp };
}

async function launch(binary, commandIn) {
  const dir = mkdtempSync(join(tmpdir(), "trunkline-")), file = join(dir, "ports.json"), [command, ...flags] = commandIn(dir);
  const addresses = ["client", "tunnel", "tcp", "udp", "admin", "node", "gossip"].map((port) => `--${port}-addr=127.0.0.1:0`);
  const child = spawn(binary, [command, "--bind-addr=127.0.0.1", "--ports-file", file, ...addresses, ...flags], { stdio: "ignore" });
  child.unref();
  process.on("exit", () => {
    child.kill("SIGKILL");
    rmSync(dir, { recursive: true });
  });
  await until(() => existsSync(file));
  const ports = JSON.parse(readFileSync(file, "utf8"));
  await until(async () => (await fetch(`http://${ports.admin[0]}/readyz`, { method: "HEAD" })).ok); // the ports are bound earlier
  const ca = ports.caFile && readFileSync(ports.caFile);
  return { dir, pid: child.pid, client: ports.client[0], tunnel: ports.tunnel[0], admin: ports.admin[0], peer: ports.node[0], ca };
}

/** A new app on a node. Its backends and clients stop when the test ends. */
export class App {
  secret = randomUUID();
  id = createHash("sha256").update(this.secret).digest("hex");
  log = "";
  #backends = [];
  #clients = [];

  constructor(t, node) {
    this.node = node;
    t.after(async () => {
      for (const started of [this.#clients, this.#backends]) await Promise.allSettled(started.map((one) => one.close()));
    });
  }

  serve(handlers, options) {
    const write = (...parts) => this.log += format(...parts) + "\n";
    const log = { info: write, warn: write, error: write };
    const backend = serve({ nodes: this.node.tunnel, secret: this.secret, plain: true, log, ...options, store: options?.store ?? false }, handlers);
    this.#backends.push(backend);
    return backend;
  }

  /** Returns a client with the additional properties `received`, `gaps` and `why`. */
  connect(room, claims, options) {
    // The node learns the key of an unlisted app from the app's first backend.
    const access = this.#access(claims), token = () => Promise.resolve(this.#backends[0]?.ready).then(() => access.token);
    const client = Object.assign(connect({ ...access, token, room, WebSocket, keep: 64 << 20, ...options }), { received: [], gaps: 0 });
    client.on("message", (message) => client.received.push(String(message)));
    client.on("gap", () => client.gaps++);
    client.on("status", (_, why) => client.why = why ?? client.why);
    this.#clients.push(client);
    return client;
  }

  create(data) {
    return createRoom({ ...this.#access(), data });
  }

  /** Returns a proxy for a port of the node. `cut` closes its connections, and it rejects new connections while `down` is set. */
  async proxy(target = this.node.tunnel) {
    const sockets = new Set(), proxy = { down: false, cut: () => sockets.forEach((socket) => socket.destroy()) };
    const server = net.createServer((backend) => {
      if (proxy.down) return backend.destroy();
      const node = net.connect(Number(target.split(":")[1]), "127.0.0.1");
      for (const socket of [backend, node]) sockets.add(socket.setNoDelay().on("error", () => {}));
      backend.pipe(node).pipe(backend);
    });
    await once(server.listen(0, "127.0.0.1").unref(), "listening");
    return Object.assign(proxy, { address: `127.0.0.1:${server.address().port}` });
  }

  #access(claims) {
    return { nodes: `http://${this.node.client}`, app: this.id, token: issueToken(this.secret, { user: "ann", ...claims }) };
  }
}
