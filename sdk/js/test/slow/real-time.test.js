// The game of docs/build/plain/game-loops.md.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { App, startNode, until } from "../node.js";

const page = readFileSync(new URL("../../../../docs/build/plain/game-loops.md", import.meta.url), "utf8");

test("the documented game counts each shot once through a crash, frees a seat, and closes only a bad sender", async (t) => {
  const node = await startNode(), app = new App(t, node), dir = mkdtempSync(join(tmpdir(), "trunkline-"));
  process.on("exit", () => rmSync(dir, { recursive: true }));
  const program = `import { directoryBucket, serve } from ${JSON.stringify(new URL("../../backend/backend.js", import.meta.url))};
    const options = ${JSON.stringify({ nodes: node.tunnel, secret: app.secret, plain: true, rejoinWait: 1000 })}, store = directoryBucket(${JSON.stringify(dir)});
    ${page.match(/const SPEED[^`]*/)[0]}`;
  async function start() {
    const child = spawn(process.execPath, ["--input-type=module", "--eval", program], { stdio: ["ignore", "pipe", "inherit"] });
    t.after(() => child.kill("SIGKILL"));
    await once(child.stdout, "data");
    return child;
  }
  const first = await start(), [ann, bob, eve] = ["ann", "bob", "eve"].map((user) => app.connect("5", { user }));
  const seats = () => Object.entries(JSON.parse(ann.received.at(-1) ?? "{}").players ?? {}).map(([user, { shots }]) => `${user} ${shots}`).sort().join();
  await until(() => seats() === "ann 0,bob 0,eve 0");
  eve.send("not json");
  await until(() => eve.status === "closed" && seats() === "ann 0,bob 0");
  bob.send('{"fire":true}');
  await until(() => !bob.buffered);
  for (let shot = 0; shot < 20; shot++) ann.send('{"fire":true}');
  first.kill("SIGKILL");
  await once(first, "exit");
  await bob.close();
  await start();
  await until(() => seats() === "ann 20" && !ann.buffered);
});
