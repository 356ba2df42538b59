// Runs the test kit as users do: in a project of its own, under a test runner.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, readdirSync } from "node:fs";
import { connect } from "node:net";
import { dirname } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { inSDK } from "../../generate.js";
import { BINARY, until } from "../node.js";
import { Project, VITEST } from "./project.js";

const page = readFileSync(inSDK("../../docs/build/plain/testing.md"), "utf8");
const blocks = (language) => [...page.matchAll(new RegExp("```" + language + "\n(.*?)```", "gs"))].map((match) => match[1]);
const [faulty, example] = blocks("js");
const [before, after] = blocks("diff")[0].split("\n").map((line) => line.slice(1));
const mended = faulty.replace(before, after);

const RUNNERS = { "node:test": ["--test"], "vitest": [VITEST, "run", "--testTimeout=60000"] };

for (const [runner, args] of Object.entries(RUNNERS)) {
  const run = (t, handlers, text) => new Project(t, { "table.js": handlers, "table.test.js": text.replace("node:test", runner) }).run(args);

  test(`under ${runner}, the manual's example catches a join that is not safe to repeat`, async (t) => {
    const { status, output } = await run(t, faulty, example);
    assert.equal(status, 1, output);
    assert.match(output, /AssertionError/);
    assert.match(output, /'ann' in room 'table':.*received 'ann'.*received 'ann, ann'/s);
  });

  test(`under ${runner}, the manual's example passes with the mended join, and prints no transcript`, async (t) => {
    const { status, output } = await run(t, mended, example);
    assert.equal(status, 0, output);
    assert.match(output, /pass 1|1 passed/);
    assert.doesNotMatch(output, /received/);
  });

  test(`under ${runner}, an exception fails a test even if that catches it`, async (t) => {
    const text = example.replace(/ {2}await ann.send.*\}\);/s, 'await ann.send("boom").catch(() => {}); });');
    const { status, output } = await run(t, 'export const handlers = { message() { throw new Error("no such move"); } };', text);
    assert.equal(status, 1, output);
    assert.match(output, /exception in message of room 'table': no such move/);
    assert.match(output, /sent 'boom'/);
  });
}

const FOREIGN_SIGNALS = `const NodesController = AbortController;
  globalThis.AbortController = function () {
    const controller = new NodesController(), own = controller.signal;
    const signal = { get aborted() { return own.aborted; }, get reason() { return own.reason; } };
    for (const name of ["addEventListener", "removeEventListener", "throwIfAborted"]) signal[name] = own[name].bind(own);
    return { signal, abort: (reason) => controller.abort(reason) };
  };`;

const FETCHING = `import assert from "node:assert/strict";
  import { test } from "node:test";
  import { startApp } from "@trunkline/backend/testing";
  test("fetch", async (t) => {
    const app = await startApp(t, { request: () => new Response("sword") }, { timeout: 60_000 });
    assert.equal(await app.do("table", async (room) => (await room.fetch("bag", "/", { timeout: 60_000 })).text()), "sword");
  });`;

for (const [subject, text] of [["the manual's example", example], ["a test with room.fetch", FETCHING]]) {
  test(`${subject} passes where AbortSignal is not Node's own, as under jsdom`, async (t) => {
    const project = new Project(t, { "table.js": mended, "table.test.js": text, "foreign.js": FOREIGN_SIGNALS });
    const { status, output } = await project.run(["--import", "./foreign.js", "table.test.js"]);
    assert.equal(status, 0, output);
    assert.match(output, /pass 1/);
  });
}

const START = `
  import { startApp } from "@trunkline/backend/testing";
  let close;
  const app = await startApp({ after: (hook) => close = hook }, {});
  console.log(app.access.url);
  if (!process.env.STAY) await close();`;

const cli = (path) => ({
  "node_modules/@trunkline/cli/package.json": '{ "type": "module", "exports": "./index.js" }',
  "node_modules/@trunkline/cli/index.js": `export const binaryPath = () => ${JSON.stringify(path)};`,
});

test("the kit looks for the program in TRUNKLINE, @trunkline/cli, the starter and PATH, in that order", async (t) => {
  const fails = async (project, env, pattern) => {
    const { status, output } = await project.run(["start.js"], env);
    assert.equal(status, 1, output);
    assert.match(output, pattern);
  };
  const project = new Project(t, { "start.js": START });
  await fails(project, {}, /start a Trunkline node: spawn trunkline ENOENT; install @trunkline\/cli, add trunkline to PATH, or set TRUNKLINE/);
  project.link("bin/trunkline", BINARY);
  const env = { PATH: dirname(project.path("bin/trunkline")), TRUNKLINE_NODES: "must not reach the node" };
  assert.equal((await project.run(["start.js"], env)).status, 0);
  project.link(".trunkline/trunkline", process.execPath);
  await fails(project, env, /\.trunkline\/trunkline has ended with status 1/);

  const withPackage = new Project(t, { "start.js": START, ...cli("/missing/from-package") });
  withPackage.link(".trunkline/trunkline", BINARY);
  await fails(withPackage, env, /spawn \/missing\/from-package ENOENT/);
  await fails(withPackage, { ...env, TRUNKLINE: "/missing/from-variable" }, /spawn \/missing\/from-variable ENOENT/);
});

for (const isKilled of [false, true]) {
  test(`no node and no file stays after the test's process ${isKilled ? "is killed" : "has ended"}`, async (t) => {
    const project = new Project(t, { "start.js": START }), temporary = dirname(project.path("tmp/file"));
    const child = project.spawn(["start.js"], { TRUNKLINE: BINARY, TMPDIR: temporary, STAY: isKilled ? "1" : "" });
    t.after(() => child.kill());
    const [url] = await once(createInterface(child.stdout), "line");
    if (isKilled) {
      assert.equal(readdirSync(temporary).length, 1);
      child.kill("SIGKILL");
    }
    await until(() => readdirSync(temporary).length === 0); // the keeper removes its folder when it exits, after the node
    const [error] = await once(connect(Number(new URL(url).port), "127.0.0.1"), "error");
    assert.equal(error.code, "ECONNREFUSED");
  });
}
