// The program that `trunkline deploy` runs in a project. cmd/trunkline/internal/deploy/replay*.go define its input and its output.

import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import { messageOf } from "../host/reporter.js";
import { connectServer } from "../server-client.js";
import { checkRelease } from "./check.js";
import { Recordings } from "./recordings.js";

/** Each one is a room that the live game must load. */
const PER_KIND = 50, PER_FUNCTION = 5;
/** A game that is down delays its deploy by this long, or twice that if it hangs. */
const CALL_TIMEOUT_MS = 3000;

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const receive = async () => JSON.parse(String((await lines.next()).value));
const { source, access, variables, liveVariables, timeLimit } = await receive();
/** @type {{ kinds?: string[], problem?: string }} */
const report = {};

/** Yields the newest recordings of each function and of each kind in turn, so that abandoned rooms cannot crowd out real play. @param {string[]} kinds */
async function* recent(kinds) {
  report.kinds = kinds;
  if (!kinds.length) return;
  try {
    const recordings = new Recordings(connectServer({ ...access, timeout: CALL_TIMEOUT_MS }));
    const functions = (await recordings.functions()).filter((name) => kinds.includes(name.split(".")[0]));
    const filters = [...functions.map((name) => ({ function: name, limit: PER_FUNCTION })), ...kinds.map((kind) => ({ kind, limit: PER_KIND }))];
    const lists = await Promise.all(filters.map((filter) => recordings.list(filter)));
    const ids = Array.from({ length: PER_KIND }, (_, i) => lists.flatMap((list) => list[i]?.id ?? []));
    for (const id of new Set(ids.flat())) {
      const recording = await recordings.read(id);
      if (recording) yield recording;
    }
  } catch (error) {
    report.problem = `cannot read the live game's recordings: ${messageOf(error)}`;
  }
}

async function fetchLive() {
  process.stdout.write("\nreplay-needs-live\n");
  const { path, problem } = await receive();
  if (problem) throw new Error(problem);
  return { module: pathToFileURL(path), variables: liveVariables };
}

const left = Math.max(timeLimit - performance.now(), 1);
const result = await checkRelease({ module: pathToFileURL(source), variables }, recent, fetchLive, { timeLimit: left })
  .catch((error) => ({ problem: messageOf(error) }));
// `process.exit` would wait for a worker that hangs.
process.stdout.write(`\nreplay-report ${JSON.stringify({ ...report, ...result })}\n`, () => process.kill(process.pid, "SIGKILL"));
