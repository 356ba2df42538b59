// A backend returns from a far node to a near one.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test } from "node:test";
import { fetchRoom } from "../../backend/backend.js";
import { App, BINARY, startNode, until } from "../node.js";

/** Returns a path to an address that adds a round trip of 400 ms, which no busy machine imitates. */
async function farPath(t, address) {
  const sockets = new Set();
  const server = net.createServer({ noDelay: true }, (backend) => {
    const node = net.connect({ port: Number(address.split(":")[1]), host: "127.0.0.1", noDelay: true });
    for (const [from, to] of [[backend, node], [node, backend]]) {
      sockets.add(from.on("error", () => {}));
      from.on("data", (chunk) => setTimeout(() => to.write(chunk), 200)).on("close", () => setTimeout(() => to.destroy(), 200));
    }
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => {
    server.close();
    sockets.forEach((socket) => socket.destroy());
  });
  return `127.0.0.1:${server.address().port}`;
}

describe("a backend at a far node", { concurrency: true }, async () => {
  const dir = mkdtempSync(join(tmpdir(), "trunkline-")), keyFile = join(dir, "key");
  process.on("exit", () => rmSync(dir, { recursive: true }));
  writeFileSync(keyFile, execFileSync(BINARY, ["keygen", "test"], { stdio: "pipe" }), { mode: 0o600 });
  const fra = await startNode("--node-id=fra", "--region=fra", "--key-file", keyFile);
  const syd = await startNode("--node-id=syd", "--region=syd", "--key-file", keyFile, "--join", fra.peer);
  const call = (app, init) => fetchRoom({ url: `http://${fra.client}`, secret: app.secret }, "lobby", "/", init);
  const isHome = (app) => app.log.includes(`attached to ${syd.tunnel}`);

  async function start(t, handlers, options) {
    const app = new App(t, fra);
    await app.serve(handlers, { nodes: [await farPath(t, fra.tunnel), syd.tunnel], ...options }).ready;
    return app;
  }

  test("moves to the nearest one, takes its region, and loses no message or request", async (t) => {
    let requests = 0, loads = 0, sent = 0;
    const app = await start(t, { load: () => loads++, message: (_, session, text) => session.send(text), request: () => Response.json(++requests) });
    const staying = await start(t, {}, { stayAtNode: true }), client = app.connect("lobby"), counts = [];
    await client.ready;
    await Promise.all([1, 2, 3].map(async () => {
      while (!isHome(app)) {
        client.send(String(sent++));
        counts.push(await (await call(app, { method: "POST" })).text());
      }
    }));
    await until(() => client.received.length >= sent);
    assert.deepEqual(client.received, Array.from({ length: sent }, (_, i) => String(i)));
    assert.deepEqual(counts.sort((a, b) => a - b), Array.from({ length: requests }, (_, i) => String(i + 1)));
    const { backends } = await (await fetch(`http://${syd.admin}/v1/backends?app=${app.id}`)).json();
    assert.deepEqual([backends[0].region, loads, isHome(staying)], ["syd", 1, false]);
  });

  test("stays while a stream is open, and says so", async (t) => {
    let stream;
    const body = new ReadableStream({ start: (controller) => (stream = controller).enqueue(Buffer.from("first ")) });
    const app = await start(t, { request: () => new Response(body, { headers: { "content-type": "text/event-stream" } }) });
    const text = (await call(app)).text();
    await until(() => app.log.includes("while requests or streams are open"));
    stream.enqueue(Buffer.from("last"));
    stream.close();
    assert.equal(await text, "first last");
    await until(() => isHome(app));
  });
});
