// A node leaves rooms on a store that is slow or cleaned up.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { directoryBucket, fetchRoom } from "../../backend/backend.js";
import { App, BINARY, startNode, until } from "../node.js";
import { hooked, pool, tempDir } from "../stores.js";

describe("on a node", { concurrency: true }, () => {
  /** Starts `trunkline serve`, because `dev` takes any store. */
  async function startServing(t) {
    const dir = mkdtempSync(join(tmpdir(), "trunkline-")), file = join(dir, "ports.json");
    const addresses = ["client", "tunnel", "tcp", "udp", "admin", "node", "gossip"].map((port) => `--${port}-addr=127.0.0.1:0`);
    const flags = ["--bind-addr=127.0.0.1", "--advertise-addr=127.0.0.1", "--tls=off", "--apps=open", `--data-dir=${dir}/data`, `--ports-file=${file}`];
    const child = spawn(BINARY, ["serve", ...flags, ...addresses], { stdio: "ignore" });
    child.unref();
    process.on("exit", () => {
      child.kill("SIGKILL");
      rmSync(dir, { recursive: true, maxRetries: 9 });
    });
    await until(() => existsSync(file));
    const ports = JSON.parse(readFileSync(file, "utf8"));
    await until(async () => (await fetch(`http://${ports.admin[0]}/readyz`, { method: "HEAD" })).ok);
    return new App(t, { client: ports.client[0], tunnel: ports.tunnel[0] });
  }

  /** Returns the means to start backends whose rooms tick and count their requests. */
  function counters(app) {
    const game = {
      loads: 0,
      async start(store) {
        const backend = app.serve({
          load(room) {
            game.loads++;
            room.data = { requests: 0, ticks: 0, ...JSON.parse(room.saved ?? "{}") };
            room.every(100, () => room.data.ticks++);
          },
          request: (room) => new Response(String(++room.data.requests)),
          save: (room) => JSON.stringify(room.data),
        }, { store });
        await backend.ready;
        return backend;
      },
      post: async (room) => (await fetchRoom({ url: `http://${app.node.client}`, secret: app.secret }, room, "/", { method: "POST" })).text(),
    };
    return game;
  }

  test("a cleaned-up store keeps its rooms", async (t) => {
    const game = counters(await startServing(t)), dir = tempDir(t);
    const first = await game.start(directoryBucket(dir));
    assert.equal(await game.post("lobby"), "1");
    rmSync(join(dir, "store"), { recursive: true });
    assert.equal(await game.post("new"), "1");
    assert.equal(await game.post("lobby"), "2");
    assert.equal(game.loads, 2);
    await first.close();
    rmSync(join(dir, "store", "id"));
    await game.start(directoryBucket(dir));
    assert.equal(await game.post("lobby"), "3");
  });

  // Without checks of the store, each room would stay where it is, and commit as fast as the pool allows.
  for (const spares of [0, 1]) {
    test(`ticking rooms stay on a slow store, with ${spares} spare backends`, async (t) => {
      const ROOMS = 16, app = new App(t, await startNode()), game = counters(app), dir = tempDir(t);
      let latency = 0, commits = 0;
      function start() {
        const connection = pool(1, () => latency);
        return game.start(hooked(directoryBucket(dir), async (operation, folder) => {
          await connection();
          if (latency && operation === "create" && folder !== "store") commits++;
        }));
      }
      await start();
      for (let i = 0; i < ROOMS; i++) await game.post(`room-${i}`);
      if (spares) await start();
      latency = 250;
      await until(() => commits > ROOMS || sleep(100));
      latency = 0;
      assert.doesNotMatch(app.log, /gives way/);
      assert.equal(game.loads, ROOMS);
    });
  }
});
