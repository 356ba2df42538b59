// Fake timers replace globals, so each runner gets a process of its own.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Project, VITEST } from "./project.js";

const SHARED = `
  import assert from "node:assert/strict";
  const OPTIONS = { timeout: 30_000 };
  const handlers = { load: (room) => room.data = Number(room.saved ?? 0), save: (room) => String(room.data), message: (room) => room.broadcast(String(++room.data)) };
  async function play(app) {
    const ann = await app.join("table", "ann");
    await ann.send("point");
    assert.equal(await ann.next(), "1");
    await app.do("table", () => {});
    return ann;
  }`;

// `fake` takes the names of what it replaces, or else replaces the runner's default set.
const RUNNERS = {
  "node:test": {
    args: ["--test"],
    head: `
      import { afterEach, mock, test } from "node:test";
      const fake = (apis, now = Date.now()) => mock.timers.enable({ apis, now }), restore = () => mock.timers.reset();`,
  },
  "vitest": {
    args: [VITEST, "run", "--testTimeout=60000"],
    head: `
      import { afterEach, test, vi } from "vitest";
      const fake = (toFake, now = Date.now()) => vi.useFakeTimers({ now, ...toFake && { toFake } }), restore = () => vi.useRealTimers();`,
  },
};

const TESTS = `
  afterEach(() => void restore());
  fake();
  const { startApp } = await import("@trunkline/backend/testing");

  test("installed before the import", (t) => assert.rejects(startApp(t, handlers, OPTIONS), /fake timers have stopped setImmediate.*app.tick/));
  test("installed before the start", async (t) => {
    fake(["setInterval"]);
    await assert.rejects(startApp(t, handlers, OPTIONS), /fake timers have stopped setInterval/);
  });
  test("installed between two steps", async (t) => {
    const ann = await play(await startApp(t, handlers, OPTIONS));
    fake();
    await assert.rejects(ann.send("point"), /fake timers have stopped setImmediate/);
  });
  test("a timeout names the timers that the kit can do without", async (t) => {
    const app = await startApp(t, handlers, { timeout: 2000 });
    fake(["setTimeout"]);
    const ann = await play(app);
    await assert.rejects(ann.next(), /waiting for a message to 'ann', while fake timers have stopped setTimeout/);
  });
  test("a Date that stands still works", async (t) => {
    fake(["Date"]);
    const app = await startApp(t, handlers, OPTIONS), ann = await play(app);
    await app.crash();
    await ann.send("point");
    assert.equal(await ann.next(), "2");
  });
  for (const year of [2001, 2201]) test("a Date in " + year, async (t) => {
    const app = await startApp(t, handlers, OPTIONS);
    fake(["Date"], Date.UTC(year));
    for (const step of [app.join("table", "ann"), app.do("table", () => {})]) await assert.rejects(step, new RegExp("fake timers have set Date to " + year));
  });`;

for (const [runner, { args, head }] of Object.entries(RUNNERS)) {
  test(`under ${runner}, the kit works with fake timers or names them, and lets the process end`, { timeout: 120_000 }, async (t) => {
    const { status, output } = await new Project(t, { "timers.test.js": head + SHARED + TESTS }).run(args);
    assert.equal(status, 0, output);
    assert.match(output, /pass 7|7 passed/);
  });
}

for (const mock of ["t.mock", "mock"]) {
  test(`the process ends although a test leaves the timers of ${mock} on`, { timeout: 60_000 }, async (t) => {
    const { status, output } = await new Project(t, { "timers.test.js": `
      import { mock, test } from "node:test";
      import { startApp } from "@trunkline/backend/testing";
      ${SHARED}
      test("installed between two steps", async (t) => {
        const app = await startApp(t, { ...handlers, alarm() {} }, OPTIONS), ann = await play(app);
        await app.do("table", (room) => room.setAlarm(Date.now() + 3_600_000));
        ${mock}.timers.enable();
        await assert.rejects(ann.send("point"), /fake timers have stopped setImmediate/);
      });` }).run(["--test"]);
    assert.equal(status, 0, output);
  });
}
