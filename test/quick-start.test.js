// Follows the quick start of README.md, with its commands and its ports. It runs on Linux, macOS and Windows, and needs only Go and Node.

import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "../sdk/js/client/client.js";

const ROOT = new URL("..", import.meta.url);
const README = readFileSync(new URL("README.md", ROOT), "utf8");
const DEV_APP = "298754db2dbab6ec62605ceb0379eb7ee376580359449efe0caa3aa06cd56736";
const IS_WINDOWS = process.platform === "win32";
const WebSocket = globalThis.WebSocket ?? createRequire(new URL("sdk/js/", ROOT))("ws"); // Node 20 has none

/** A terminal that runs one of the README's commands. */
class Terminal {
  #child;
  #closed;

  /** @param {number} number as in the command's comment */
  constructor(number) {
    const command = README.match(new RegExp(`^(.*?) +# terminal ${number}\\b`, "m"))?.[1];
    assert.ok(command, `README.md has no command for terminal ${number}`);

    const [program, ...args] = command.split(" ");
    this.#child = spawn(program, args, { cwd: ROOT, stdio: ["ignore", "pipe", "pipe"], detached: !IS_WINDOWS });
    this.#child.stdout.pipe(process.stderr);
    this.#child.stderr.pipe(process.stderr);
    this.#closed = once(this.#child, "close");
  }

  get isRunning() {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** Presses Ctrl-C, which also reaches the child of `go run`. Node cannot send that on Windows, so there the programs are killed. */
  async stop() {
    const pid = Number(this.#child.pid);
    if (this.isRunning && IS_WINDOWS) spawnSync("taskkill", ["/pid", String(pid), "/t", "/f"]);
    else if (this.isRunning) process.kill(-pid, "SIGINT");
    await this.#closed;
  }
}

/** A browser window with the chat. */
class Chat {
  text = "";
  /** @type {string[]} */
  statuses = [];

  /** @param {string} room @param {string} nickname */
  constructor(room, nickname) {
    this.room = connect({ nodes: "http://localhost:8080", app: DEV_APP, room, nickname, WebSocket });
    this.room.on("status", (status) => this.statuses.push(status));
    this.room.on("message", (message) => this.text = String(message));
  }
}

// The time limit includes the first build.
test("two users stay connected while the chat's backend is stopped and started", { timeout: 15 * 60_000 }, async (t) => {
  const node = new Terminal(1);
  let backend = new Terminal(2);
  /** @type {Chat[]} */
  const chats = [];
  t.after(async () => {
    for (const chat of chats) chat.room.close();
    await backend.stop();
    await node.stop();
  });

  /** @param {() => unknown} condition @param {AbortSignal} signal */
  async function until(condition, signal = AbortSignal.timeout(60_000)) {
    while (!await condition()) {
      assert.ok(node.isRunning, "trunkline dev has ended");
      assert.ok(!signal.aborted, `waited in vain for ${condition}; the chats show ${JSON.stringify(chats.map((chat) => chat.text))}`);
      await sleep(50); // the interval of polling
    }
  }

  const page = README.match(/Open <(.*?)>/)?.[1];
  assert.ok(page, "README.md names no page to open");
  await until(() => fetch(page).then((response) => response.ok, () => false), t.signal);

  const room = randomUUID(); // the backend keeps the rooms of earlier runs
  const ann = new Chat(room, "Ann"), bob = new Chat(room, "Bob");
  chats.push(ann, bob);
  await until(() => chats.every((chat) => chat.statuses.includes("connected")));
  ann.room.send("before");
  await until(() => bob.text === "Ann: before\n");

  await backend.stop();
  bob.room.send("after");
  backend = new Terminal(2);
  await until(() => chats.every((chat) => chat.text === "Ann: before\nBob: after\n"));
  for (const { statuses } of chats) assert.ok(!statuses.includes("reconnecting"), `a user has lost the connection: ${statuses}`);
});
