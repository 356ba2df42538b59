// Decodes the messages that pages send to a typed room, validates and runs their calls, and stores and publishes the replies.

import { CloseError } from "@trunkline/backend";
import { MAX_CALL, REFUSED, WINDOW } from "../../shared/protocol.js";
import { declareVersion } from "../client-version.js";
import { mayNameBuiltin } from "../state/prototype-pollution.js";
import { isFirstIncarnation, resumeFirstIncarnation } from "./first-incarnation.js";
import { Replies } from "./replies.js";
import { validate } from "./validate.js";
import { FunctionError } from "../host/reporter.js";
import { callerOf, currentRun } from "../host/run.js";
import { isThenable } from "../host/timeout.js";
/** @import { Session } from "@trunkline/backend" */
/** @import { Outcome, Reply, Up } from "../../shared/protocol.js" */
/** @import { Host } from "../host/host.js" */
/** @import { Run } from "../host/run.js" */

const PAGE = /^[\w-]{1,40}$/;

/** The message that was decoded last, because the SDK asks `needsNoCommit` just before it passes the message. */
let last = /** @type {{ data: Buffer, message: Up, hasSafeInput: boolean } | undefined} */ (undefined);
/** The replies to unsaved calls, which a page misses while it waits for a sync. @type {WeakMap<Session, Replies>} */
const unsavedReplies = new WeakMap();
/** The number of each session's last call or sync. An unreliable confirmation of an earlier one is outdated. @type {WeakMap<Session, number>} */
const lastNumbers = new WeakMap();

/**
 * Reports whether a message's effect can wait for any later commit, as that of a confirmation, an unsaved call or a repeated refusal can.
 * @param {Host} host @param {Session} session @param {Buffer} data
 */
export function needsNoCommit(host, session, data) {
  const { message } = read(data);
  return message.n === undefined || isUnsaved(host, message.call) || isLazyRefusal(host, session, message);
}

/**
 * Reports whether a rate limit will refuse a call for the second time in a row. The reply still waits for a commit, because a crash could
 * otherwise run a call that was refused. It hurries that commit only if waiting replies would fill the client's window.
 * @param {Host} host @param {Session} session @param {Pick<Up, "n" | "settled" | "call">} message
 */
function isLazyRefusal({ instance, rateLimits }, { user }, { n = 0, settled, call }) {
  const limit = instance.calls.get(call)?.rateLimit;
  return limit !== undefined && n - settled < WINDOW && rateLimits.refusesAgain(limit, user);
}

/** No call has the name "", with which the test kit waits for a page's view. @param {Host} host @param {string | undefined} name */
const isUnsaved = (host, name) => name === "" || host.instance.inputs.has(name ?? "") || Boolean(host.instance.calls.get(name)?.isUnsaved);

/** @param {Buffer} data */
function read(data) {
  if (last?.data === data) return last;
  const text = data.length <= MAX_CALL ? data.toString() : "";
  last = { data, message: decodeMessage(text), hasSafeInput: !mayNameBuiltin(text) };
  return last;
}

/**
 * Drops the replies that a page's message confirms. It then answers a sync with the view and the stored replies, or runs a call and stores
 * and publishes its reply. It throws a CloseError for a message that is invalid or meant for a deleted room of the same name. The SDK
 * passes each message once, and commits the reply with its effect.
 * @param {Host} host @param {Session} session @param {Buffer} data
 */
export function receiveMessage(host, session, data) {
  const { record } = host, { message, hasSafeInput } = read(data), { life = record.incarnation } = message;
  last = undefined;
  declareVersion(session, message.version);
  if (life === record.incarnation) return handleMessage(host, session, message, hasSafeInput);
  if (!isFirstIncarnation(life) || !isFirstIncarnation(record.incarnation)) throw new CloseError(REFUSED, "deleted"); // the deleted room may have run the call
  return handleResent(host, session, resumeFirstIncarnation(session, message, data.length));
}

/** @param {Host} host @param {Session} session @param {Up[]} messages */
async function handleResent(host, session, messages) {
  for (const message of messages) await handleMessage(host, session, message).catch((error) => host.report(error));
}

/** @param {Host} host @param {Session} session @param {Up} message */
async function handleMessage(host, session, { page, n, settled, acked, call, input, frames }, hasSafeInput = false) {
  const { replies } = host.record, { user } = session;
  replies.confirm(user, page, settled);
  unsavedReplies.get(session)?.confirm(user, page, settled);
  if (n === undefined) return acked === true && settled === lastNumbers.get(session) ? session.markAcknowledged() : undefined;
  lastNumbers.set(session, n);
  if (call === undefined) {
    const realtime = frames ? host.simulation?.subscribe(session, n, page) : undefined;
    return host.publish({ session, sync: n, ...realtime, replies: [...replies.of(user, page), ...unsavedReplies.get(session)?.of(user, page) ?? []] });
  }

  if (frames && host.instance.inputs.has(call)) return replyUnsaved(host, session, page, { n }, undefined); // it came before the first view

  const mayBeLazy = isLazyRefusal(host, session, { n, settled, call });
  /** @type {Outcome} */
  let outcome = { failed: true };
  /** @type {Run | undefined} */
  let run;
  try {
    outcome = await runCall(host, session, { name: call, input, hasSafeInput, onStart: () => run = currentRun() });
  } catch (error) {
    if (error instanceof FunctionError && error.timedOut) outcome.timedOut = true;
    throw error;
  } finally { // refusals and failures are stored too, because a second run could have another outcome
    const reply = { n, ...outcome };
    if (isUnsaved(host, call)) {
      replyUnsaved(host, session, page, reply, run);
    } else {
      replies.add(user, page, reply);
      host.publish({ session, replies: [reply], isLazy: mayBeLazy && outcome.refused === "rate-limited" });
    }
  }
}

/**
 * Publishes an unsaved call's reply and events. They wait for earlier changes to be committed only if they could reveal them.
 * @param {Host} host @param {Session} session @param {string} page @param {Reply} reply @param {Run | undefined} run
 */
function replyUnsaved(host, session, page, reply, run) {
  const kept = unsavedReplies.get(session) ?? new Replies([]);
  unsavedReplies.set(session, kept);
  kept.add(session.user, page, reply);

  const notice = { session, replies: [reply], events: "value" in reply ? run?.events : undefined };
  if (run ? !run.hasReadRoom : reply.refused === "rate-limited") host.publisher.notify(notice);
  else host.publish(notice);
}

/** It throws a CloseError for an invalid message. @param {string} text @returns {Up} */
export function decodeMessage(text) {
  let message;
  try {
    message = JSON.parse(text);
  } catch { /* the check below fails */ }
  const { page, n = 0, settled } = message ?? {};
  if (typeof page === "string" && PAGE.test(page) && Number.isSafeInteger(n) && Number.isSafeInteger(settled)) return message;
  throw new CloseError(REFUSED, "invalid-message");
}

/**
 * @param {Host} host @param {Session} session @param {{ name: string, input: unknown, hasSafeInput: boolean, onStart: () => void }} use
 * @returns {Promise<Outcome> | Outcome}
 */
function runCall(host, session, { name, input, hasSafeInput, onStart }) {
  const { instance, record, presence, rateLimits } = host, call = instance.calls.get(name), kickCode = presence.kickCodeOf(session);
  if (!call) return { refused: "unknown-call", ...instance.inputs.has(name) && { detail: `${name} is an input; import connect from @trunkline/rooms/play` } };
  if (kickCode) return { refused: kickCode };
  // In an existing room, refuse the call of a user who is not online, because that user has not passed `join`.
  if (record.phase === "present" && !record.online.includes(session.user)) return { refused: name === "create" ? "exists" : "not-found" };
  const wait = call.rateLimit ? rateLimits.take(call.rateLimit, session.user) : 0;
  if (wait) return { refused: "rate-limited", detail: `too many calls; try again in ${Math.ceil(wait / 1000)} s` };

  const action = () => {
    onStart();
    const value = call.schema && validate(call.schema, input);
    return isThenable(value) ? Promise.resolve(value).then((settled) => call.run(settled)) : call.run(value); // a synchronous call must not yield
  };
  return host.runIfPresent({ name, action, caller: callerOf(session), access: call.isUnsaved ? "unsaved" : "write", returns: true, hasSafeInput });
}
