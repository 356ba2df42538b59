// Serves `/inspect`, through which `trunkline rooms` and the console read and repair a room. docs/reference/protocols.md has the messages.

import { createHash } from "node:crypto";
import { checkJSON, isRecord } from "../../shared/json.js";
import { messageOf } from "./reporter.js";
import { runServerCall } from "../calls/server-calls.js";
/** @import { Host } from "./host.js" */

/** A larger state is reported as null. Every operation begins with a description, which a node relays only up to 8 MiB. */
const MAX_STATE = 6 << 20;

/** @param {object} state */
const isTooLarge = (state) => Buffer.byteLength(JSON.stringify(state)) > MAX_STATE;
/** @param {object} body */
const respond = (body, status = 200) => Response.json({ inspector: 1, ...body }, { status });
/** @param {number} status @param {string} error @param {string} message */
const fail = (status, error, message) => respond({ error, message }, status);

/** @param {Request} request */
export function isInspection(request) {
  const { pathname, searchParams } = new URL(request.url);
  return pathname === "/inspect" && !searchParams.has("ask");
}

/** @param {Host} host @param {Request} request from a server */
export async function inspect(host, request) {
  if (!host.settings.inspect) return fail(403, "disabled", "inspection is off; pass inspect: true to serve");
  const body = request.method === "POST" ? await request.json().catch(() => undefined) : undefined;
  if (request.method !== "GET" && !isRecord(body)) return fail(400, "invalid", "send a GET, or a POST with a JSON object");
  if (body?.op === "call") return callMethod(host, body);

  if (!exists(host)) return fail(404, "not-found", "the room does not exist");
  if (!body) return respond(describe(host));
  if (host.record.phase === "deleted") return fail(503, "deleting", "the room is being deleted");
  return await change(host, body) ?? respond({ revision: revisionOf(host) });
}

/** @param {Host} host */
const exists = ({ isUsed, record }) => isUsed && record.phase !== "missing";

/** Unloads a room that an inspection has not found, which nodes would otherwise list as running. @param {Host} host */
export function releaseIfAbsent(host) {
  const isAwaited = host.room.sessions.length > 0 || Boolean(host.record.parties?.length);
  if (!exists(host) && !isAwaited) host.room.release();
}

/** @param {Host} host */
function describe(host) {
  const { room, kind, instance, tasks, settings } = host, { online, alarmAt, phase } = host.snapshot;
  const state = isTooLarge(host.record.state) ? null : host.record.state;
  return {
    name: room.name, kind: kind.name, version: kind.version, phase, revision: revisionOf(host), state, online, alarmAt, tasks: tasks.list(),
    errors: settings.reporter.recent?.of(room.name), calls: [...instance.calls.keys()], methods: instance.methodNames(),
  };
}

/** A hash needs no field in the store, and survives a reload. @param {Host} host */
function revisionOf({ record, kind }) {
  return createHash("sha256").update(JSON.stringify([record.incarnation, kind.version, record.state])).digest("hex").slice(0, 16);
}

/** Returns an error response, or undefined on success. @param {Host} host @param {Record<string, any>} body */
async function change(host, { op, revision, state, task }) {
  if (op === "cancel") {
    if (!host.record.tasks.some(({ id }) => id === task)) return fail(404, "not-found", "the room has no such task");
    return void host.tasks.cancel(task);
  }
  if (op !== "edit" && op !== "delete") return fail(400, "invalid", "op must be edit, delete, cancel or call");

  const problem = op === "edit" && problemOfEdit(revision, state, host.record.state);
  if (problem) return fail(400, "invalid", problem);
  if (revision !== undefined && revision !== revisionOf(host)) return fail(409, "conflict", "the room has changed meanwhile");
  const { object } = host.instance;
  await host.run({ name: "(inspector)", action: () => op === "edit" ? void (object.state = state) : object.delete() });
  if (op === "edit" && host.simulation) host.room.release(); // its private fields may refer to the entities that the edit has replaced
}

/** @param {unknown} revision @param {unknown} state @param {object} current */
function problemOfEdit(revision, state, current) {
  if (typeof revision !== "string") return "an edit needs the revision that it is based on";
  // A script may have built the edit from the null in the description.
  if (isTooLarge(current)) return "the room's state is too large to edit; change it with a method";
  const isList = Array.isArray(current);
  if (isList ? !Array.isArray(state) : !isRecord(state)) return `the state must be ${isList ? "an array" : "an object"}`;
  try {
    checkJSON(state, "state");
  } catch (error) {
    return messageOf(error);
  }
}

/** @param {Host} host @param {Record<string, any>} body */
async function callMethod(host, { method, args, key, unknownFor }) {
  const methods = host.instance.methodNames(); // a typo must not count as a failure of the room
  if (!methods.includes(method)) return fail(404, "unknown-method", `the room has no such method; it has ${methods.join(", ") || "none"}`);
  const { status, reply } = await runServerCall(host, { method, args, key, unknownFor });
  return respond(reply, status);
}
