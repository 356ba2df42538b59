// The cost of a search after many matches, on a real node. MATCHES sets their number.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import WebSocket from "ws";
import { issueToken } from "../../backend/backend.js";
import { memoryBucket } from "../../backend/testing/backend.js";
import { connect } from "../../rooms/page/play.js";
import { Room, seats } from "../../rooms/server/rooms.js";
import { until } from "../node.js";
import { delay } from "../stores.js";
import { idOf, start } from "../typed.js";

const MATCHES = Number(process.env.MATCHES ?? 1000), WARM_UP = 100, CONCURRENCY = 16, SAMPLES = 50;

class Solo extends Room {
  seats = seats(1);
  view() { return null; }
  leave() { this.delete(); }
}

const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1];

test(`a search writes no more after ${MATCHES} matches than after ${WARM_UP}`, async (t) => {
  const bucket = memoryBucket();
  let written = 0, users = 0;
  const create = (folder, name, data) => (written += data.length, bucket.create(folder, name, data));
  const game = await start(t, { solo: Solo }, { store: { ...bucket, create } }), { url, secret } = game.app.access;
  const app = createHash("sha256").update(secret).digest("hex");

  async function play() {
    const client = await connect({ nodes: url, app, token: issueToken(secret, { user: `user${1e6 + users++}` }), WebSocket });
    const began = performance.now(), { id } = await client.solo.match(), ms = performance.now() - began;
    await client.close();
    return { name: `solo:${id}`, ms };
  }
  async function measureAfter(matches) {
    await Promise.all(Array.from({ length: CONCURRENCY }, async () => {
      while (users < matches) await play();
    }));
    await delay(2000);
    const samples = [];
    while (samples.length < SAMPLES) {
      const before = written, { name, ms } = await play();
      await until(async () => !await game.stored(name));
      samples.push({ name, ms, bytes: written - before });
    }
    const bytes = median(samples.map(({ bytes }) => bytes));
    t.diagnostic(`after ${matches} matches, a search takes ${median(samples.map(({ ms }) => ms)).toFixed(1)} ms, and its match writes ${bytes} bytes`);
    return { bytes, name: samples[0].name };
  }

  const first = await measureAfter(WARM_UP), last = await measureAfter(MATCHES), folder = `room-${idOf(secret, last.name)}`;
  const tombstone = await Promise.all((await bucket.list(folder)).map((name) => bucket.read(folder, name)));
  t.diagnostic(`a deleted match leaves records of ${tombstone.map(({ length }) => length).join(" and ")} bytes`);
  assert.ok(last.bytes < 1.5 * first.bytes);
});
