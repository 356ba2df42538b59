// The test runner listens for rejections, so each backend needs a process of its own.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

function run(args, flags = []) {
  const { status, stdout, stderr } = spawnSync(process.execPath, [...flags, fileURLToPath(new URL("../rejecting.js", import.meta.url)), ...args]);
  return { status, stderr: String(stderr), ...JSON.parse(stdout) };
}

for (const handler of ["load", "join", "message", "request", "save", "do"]) {
  test(`a rejection in ${handler} counts as its exception`, () => {
    const { status, heard, releases, reported, log } = run([handler]);
    assert.deepEqual([status, heard, releases, reported], [0, [handler], 1, 1]);
    assert.match(log[0], new RegExp(`unhandled rejection in (room.)?${handler} of room 2: Error: no such profile`));
  });
}

test("a join that rejects again in the reloaded room only closes its session", () => {
  const { status, releases, closes, log } = run(["join", "again"]);
  assert.deepEqual([status, releases, closes], [0, 1, [1011, 1011]]);
  assert.equal(log.filter((line) => line.includes("no such profile")).length, 2);
});

test("a room goes on after a rejection if the handler error wants that, or if it is a CloseError", () => {
  const continued = run(["message", "continue"]), closed = run(["message", "close"]);
  assert.deepEqual([continued.status, continued.releases, continued.log.length], [0, 0, 1]);
  assert.deepEqual([closed.status, closed.releases, closed.closes], [0, 0, [4600]]);
});

test("a rejection of a room that has left is only logged", () => {
  const { status, heard, releases, log } = run(["message", "gone"]);
  assert.deepEqual([status, heard, releases, log.length], [0, [], 0, 1]);
});

test("a timer that changes a room that has left gets an error, which unlike its other errors spares the process", () => {
  const { status, log } = run(["timer", "gone"]);
  assert.equal(status, 0);
  assert.deepEqual(log.map((line) => line.match(/a change to room 2 is lost: Error: (.*): the room has left/)[1]), ["set alarm", "delete room", "post"]);
  assert.equal(run(["timer", "gone", "bug"]).status, 1);
});

test("a rejection long after its handler is only logged, because other rooms may share what the handler has opened", () => {
  const { status, heard, releases, closes, log } = run(["join", "late"]);
  assert.deepEqual([status, heard, releases, closes], [0, [], 0, []]);
  assert.match(log[0], /that join of room 2 has started: Error: no such profile/);
});

test("a rejection outside all handlers ends the process, even if a room has called the store", () => {
  for (const place of ["outside", "store"]) {
    const { status, stderr, log } = run([place]);
    assert.deepEqual([status, log], [1, []]);
    assert.match(stderr, /no such profile/);
  }
});

test("a program that survives rejections by itself keeps them, and its rooms", () => {
  for (const event of ["unhandledRejection", "uncaughtException"]) {
    const { status, heard, releases, log } = run(["join", event]);
    assert.deepEqual([status, heard, releases, log], [0, [event], 0, []]);
  }
  const { status, stderr, releases } = run(["join"], ["--unhandled-rejections=warn"]);
  assert.deepEqual([status, releases], [0, 0]);
  assert.match(stderr, /UnhandledPromiseRejectionWarning/);
});
