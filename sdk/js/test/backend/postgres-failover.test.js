// test/postgres fails over between real servers.

import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { test } from "node:test";
import { openFailoverPool } from "../../backend/store/postgres-failover.js";
import { until } from "../clock.js";
import { delay } from "../stores.js";

const TIMEOUT_MS = 5000;

/** Returns a pool for two standbys, and the connections that its probes and the pool itself have opened to the second. */
function openOnStandbys({ isFirstDead = false } = {}) {
  const standbys = new Set(["first", "second"]), probes = [], pooled = [];

  class Client extends EventEmitter {
    isOpen = false;

    constructor({ host, query_timeout: isProbe }) {
      super();
      this.host = host;
      if (host === "second") (isProbe ? probes : pooled).push(this);
    }

    async connect() {
      if (isFirstDead && this.host === "first") throw await delay(TIMEOUT_MS).then(() => new Error("timeout expired"));
      this.isOpen = true;
    }

    async query() {
      assert.ok(this.isOpen);
      const isStandby = standbys.has(this.host);
      return { rows: [{ standby: String(isStandby), read_only: isStandby ? "on" : "off" }] };
    }

    end() {
      this.isOpen = false;
    }

    ref() {}

    unref() {}
  }

  class Pool extends EventEmitter {
    constructor(options) {
      super();
      this.Client = options.Client;
    }

    connect() {
      const client = new this.Client();
      return new Promise((resolve, reject) => client.connect((error) => error ? reject(error) : resolve(client)));
    }
  }

  const servers = [...standbys].map((host) => ({ host, port: 5432, sslChoices: [false] }));
  const { connect } = openFailoverPool({ Pool, Client }, { servers, target: "read-write", timeoutMs: TIMEOUT_MS }, {});
  return { connect, standbys, probes, pooled };
}

test("probes await a promotion on one connection", async () => {
  const { connect, standbys, probes } = openOnStandbys();
  for (let i = 0; i < 3; i++) await assert.rejects(connect(), /second:5432 is a standby/);
  standbys.delete("second");
  assert.equal((await connect()).host, "second");
  assert.deepEqual(probes.map(({ isOpen }) => isOpen), [false]);
});

test("a probe's connection is replaced if it breaks, and closed once it is idle", async () => {
  const { connect, probes } = openOnStandbys();
  await assert.rejects(connect(), /is a standby/);
  probes[0].emit("error", new Error("Connection terminated unexpectedly"));
  await assert.rejects(connect(), /second:5432 is a standby/);
  assert.deepEqual(probes.map(({ isOpen }) => isOpen), [false, true]);
  await until(() => !probes[1].isOpen);
});

test("a statement gets a connection that was opened before the promotion", async () => {
  const { connect, standbys, pooled } = openOnStandbys();
  await assert.rejects(connect(), /is a standby/);
  pooled[0].emit("error", new Error("Connection terminated unexpectedly"));
  await assert.rejects(connect(), /is a standby/);
  assert.deepEqual(pooled.map(({ isOpen }) => isOpen), [false, true]);

  standbys.delete("second");
  assert.equal(await connect(), pooled[1]);
  assert.equal(await connect(), pooled[2]);
});

test("spare connections outlast a search that waits for a dead primary", async () => {
  const { connect, standbys, pooled } = openOnStandbys({ isFirstDead: true });
  let client;
  const retry = () => connect().then((opened) => client = opened, () => setTimeout(retry, 1000));
  void retry();
  setTimeout(() => standbys.delete("second"), 4 * TIMEOUT_MS);
  await until(() => client);
  assert.deepEqual(pooled, [client]);
});

test("unused spare connections are closed", async () => {
  const { connect, pooled } = openOnStandbys();
  await assert.rejects(connect(), /is a standby/);
  await until(() => !pooled[0].isOpen);
});
