// Runs the backends of a typed app as processes, which a test can kill.

import { execFile, fork } from "node:child_process";
import { createHash, randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { directoryBucket, readRoom } from "../../backend/backend.js";
import { connectServer } from "../../rooms/server/server-client.js";
import { BINARY, until } from "../node.js";
import { tempDir } from "../stores.js";
import { idOf } from "../typed.js";

/** An app whose backends share a store and a journal. typed-process.js is the backends' end. */
export class Fleet {
  secret = randomUUID();
  app = createHash("sha256").update(this.secret).digest("hex");
  /** The running processes by name. */
  backends = new Map();
  #started = 0;
  #program;
  #env;

  /** @param {string} program a file in this directory */
  constructor(t, node, program, env) {
    t.after(() => Promise.all([...this.backends.values()].map((child) => this.stop(child, "SIGKILL"))));
    this.node = node;
    this.#program = join(import.meta.dirname, program);
    this.#env = { APP_SECRET: this.secret, STORE_DIR: tempDir(t), JOURNAL: join(tempDir(t), "journal"), ...env };
  }

  get url() {
    return `http://${this.node.client}`;
  }

  /** Resolves with the process once it has attached. */
  async start(env, options) {
    const name = `backend-${++this.#started}`;
    const child = fork(this.#program, { env: { ...this.#env, ...env, NODE_URL: this.url, BACKEND_NAME: name }, ...options, execArgv: options?.execArgv ?? [] });
    this.backends.set(name, Object.assign(child, { name }));
    child.on("exit", () => this.backends.delete(name));
    await once(child, "message");
    return child;
  }

  async stop(child, signal) {
    if (child.kill(signal)) await once(child, "exit");
  }

  backendOf(room) {
    return until(async () => this.backends.get(JSON.parse(await this.command("rooms", "why", room, "--json")).room.backendName));
  }

  connectServer(options) {
    return connectServer({ nodes: this.url, secret: this.secret, app: this.app, timeout: 120_000, ...options });
  }

  /** Returns a room's record from the store, without fencing its backend. */
  async stored(name) {
    const content = (await readRoom(directoryBucket(this.#env.STORE_DIR), idOf(this.secret, name)))?.content;
    return content && JSON.parse(String(content));
  }

  /** Returns what the backends have noted about a room, oldest first. */
  journal(room, event) {
    const lines = existsSync(this.#env.JOURNAL) ? readFileSync(this.#env.JOURNAL, "utf8").split("\n").slice(0, -1) : [];
    return lines.map((line) => JSON.parse(line)).filter((entry) => entry.room === room && entry.event === event);
  }

  async command(...args) {
    return (await promisify(execFile)(BINARY, [...args, "--app", this.app, "--admin", this.node.admin])).stdout;
  }
}
