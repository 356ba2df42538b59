// Sends and answers an `ask`, with which a room calls a method of another room that only reads. It is a GET request, which the node
// repeats after a crash and a rollout allows.

import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { Refusal } from "../../shared/errors.js";
import { storeIfRandom } from "../calls/first-incarnation.js";
import { inspect, isInspection } from "./inspector.js";
import { decodeUse } from "./posts.js";
/** @import { Outcome } from "../../shared/protocol.js" */
/** @import { Host } from "./host.js" */
/** @import { Snapshot, Run } from "./run.js" */

/** The HTTP status with which a room refuses an `ask`. It is an error, so that the request does not put a missing room into the store. */
const STATUS_OF_REFUSAL = 422;
/** Counts the asks in a chain. Methods that ask each other in a circle fail beyond MAX_DEPTH, instead of recursing forever. */
const DEPTH_HEADER = "ask-depth", MAX_DEPTH = 8;
const CREATE_WAIT_MS = 2000;
/** The longest time for which an `ask` stops a real-time room's ticks while the store fails. */
const OUTAGE_WAIT_MS = 250;

/** @param {Host} host @param {string} target @param {string} question @param {Run} run */
export async function askRoom(host, target, question, run) {
  if (target === host.room.name) throw new Error("a room cannot ask itself; call the method directly");
  const blocks = run.access !== "work", limit = blocks && host.simulation ? limitInOutage(host, target) : undefined;
  const response = await host.room.fetch(target, `/?${new URLSearchParams({ ask: question })}`, {
    headers: run.depth ? { [DEPTH_HEADER]: String(run.depth) } : undefined,
    whileWaiting: blocks ? (request) => answerWhileBlocked(host, request) : undefined,
    signal: limit?.signal,
  }).finally(limit?.stop);
  if (!response.ok && response.status !== STATUS_OF_REFUSAL) {
    throw new Error(`ask ${JSON.stringify(target)}: status ${response.status}: ${await response.text()}`);
  }

  const { value, refused, detail } = /** @type {Outcome} */ (await response.json());
  if (refused) throw new Refusal(refused, detail);
  return value;
}

/**
 * Returns a signal that aborts once the store fails, because the target may then be unable to load or commit for a minute.
 * @param {Host} host @param {string} target
 */
function limitInOutage({ room }, target) {
  const controller = new AbortController();
  const timer = setInterval(() => {
    if (!room.storeFails) return;
    controller.abort(new Error(`ask ${JSON.stringify(target)}: the store is down, and waiting would stop the ticks; ask in a task instead`));
  }, OUTAGE_WAIT_MS).unref();
  return { signal: controller.signal, stop: () => clearInterval(timer) };
}

/** @param {Host} host @param {Request} request from a server @param {Snapshot} [snapshot] the current one by default */
export async function answer(host, request, snapshot) {
  const use = request.method === "GET" && decodeUse(new URL(request.url).searchParams.get("ask") ?? "");
  if (!use) return new Response('ask a typed room with GET and ?ask=["method", argument, ...]', { status: 400 });

  const action = () => host.instance.method(use.method)(...use.args);
  const outcome = await host.runIfPresent({ name: use.method, action, returns: true, access: "read", snapshot, depth: depthOf(request) + 1 });
  if (!outcome.refused) storeIfRandom(host);
  return Response.json(outcome, { status: outcome.refused ? STATUS_OF_REFUSAL : 200 });
}

/**
 * Answers from the last committed state, because the room that asks may be the one that this room is waiting for.
 * @param {Host} host @param {Request} request a GET from a server
 */
async function answerWhileBlocked(host, request) {
  if (isInspection(request)) return inspect(host, request);
  if (depthOf(request) >= MAX_DEPTH) return new Response("the asked methods keep asking each other", { status: 508 });
  if (host.publisher.committed.phase === "missing") await awaitCreate(host);
  try {
    return await answer(host, request, host.simulation ? host.snapshot : host.publisher.committed); // checkpoints bypass the Publisher
  } catch (error) {
    host.report(error);
    return new Response("the asked method threw; see the backend's log", { status: 500 });
  }
}

/** Gives a running `create` time to commit, because "not-found" would be premature. @param {Host} host */
async function awaitCreate({ room }) {
  await Promise.race([room.committed(), sleep(CREATE_WAIT_MS, undefined, { ref: false })]);
  await nextTurn(); // the Publisher learns of the same commit
}

/** @param {Request} request */
const depthOf = (request) => Number(request.headers.get(DEPTH_HEADER)) || 0;
