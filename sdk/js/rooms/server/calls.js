// Decodes the messages that pages send to a typed room, validates and runs their calls, and stores and publishes the replies.

import { CloseError } from "@trunkline/backend";
import { Refusal } from "../shared/errors.js";
import { checkJSON } from "../shared/json.js";
import { MAX_CALL, REFUSED } from "../shared/protocol.js";
import { mayNameBuiltin } from "./builtins.js";
import { isFirstLife, resumeFirstLife } from "./first-life.js";
import { FunctionError } from "./reporter.js";
import { callerOf } from "./run.js";
/** @import { StandardSchemaV1 } from "@standard-schema/spec" */
/** @import { Session } from "@trunkline/backend" */
/** @import { Outcome, Up } from "../shared/protocol.js" */
/** @import { Host } from "./host.js" */

const PAGE = /^[\w-]{1,40}$/;

/**
 * Drops the replies that a page's message confirms. It then answers a sync with the view and the stored replies, or runs a call and stores
 * and publishes its reply. It throws a CloseError for a message that is invalid or meant for a deleted room of the same name. The SDK
 * passes each message once, and commits the reply with its effect.
 * @param {Host} host @param {Session} session @param {Buffer} data
 */
export function receiveMessage(host, session, data) {
  const { record } = host, text = data.length <= MAX_CALL ? data.toString() : "", message = decode(text), { life = record.life } = message;
  if (life === record.life) return handleMessage(host, session, message, !mayNameBuiltin(text));
  if (!isFirstLife(life) || !isFirstLife(record.life)) throw new CloseError(REFUSED, "deleted"); // the deleted room may have run the call
  return handleResent(host, session, resumeFirstLife(session, message, data.length));
}

/** @param {Host} host @param {Session} session @param {Up[]} messages */
async function handleResent(host, session, messages) {
  for (const message of messages) await handleMessage(host, session, message).catch((error) => host.report(error));
}

/** @param {Host} host @param {Session} session @param {Up} message */
async function handleMessage(host, session, { page, n, settled, call, input }, hasSafeInput = false) {
  const { replies } = host.record, { user } = session;
  replies.confirm(user, page, settled);
  if (n === undefined) return;
  if (call === undefined) return host.publish({ session, sync: n, replies: replies.of(user, page) });

  /** @type {Outcome} */
  let outcome = { failed: true };
  try {
    outcome = await runCall(host, session, call, input, hasSafeInput);
  } catch (error) {
    if (error instanceof FunctionError && error.timedOut) outcome.timedOut = true;
    throw error;
  } finally { // refusals and failures are stored too, because a second run could have another outcome
    const reply = { n, ...outcome };
    replies.add(user, page, reply);
    host.publish({ session, replies: [reply] });
  }
}

/** @param {string} text @returns {Up} */
function decode(text) {
  let message;
  try {
    message = JSON.parse(text);
  } catch { /* the check below fails */ }
  const { page, n = 0, settled } = message ?? {};
  if (typeof page === "string" && PAGE.test(page) && Number.isSafeInteger(n) && Number.isSafeInteger(settled)) return message;
  throw new CloseError(REFUSED, "invalid-message");
}

/**
 * @param {Host} host @param {Session} session @param {string} name @param {unknown} input @param {boolean} hasSafeInput
 * @returns {Promise<Outcome> | Outcome}
 */
function runCall(host, session, name, input, hasSafeInput) {
  const { instance, record } = host, call = instance.calls.get(name);
  if (!call) return { refused: "unknown-call" };
  // In an existing room, refuse the call of a user who is not online, because that user has not passed `join`.
  if (record.phase === "present" && !record.online.includes(session.user)) return { refused: name === "create" ? "exists" : "not-found" };

  const action = () => call.schema ? withValid(call.schema, input, (value) => call.run(value)) : call.run(undefined);
  return host.runIfPresent({ name, action, caller: callerOf(session), returns: true, hasSafeInput });
}

/**
 * Validates an input and passes it to `use`. With a synchronous schema it does not yield, so no other room runs in the middle of a call.
 * @param {StandardSchemaV1} schema @param {unknown} input @param {(value: unknown) => unknown} use
 */
function withValid(schema, input, use) {
  try {
    checkJSON(input, "input"); // a schema may let any key and any depth pass
  } catch (error) {
    throw new Refusal("invalid-input", /** @type {Error} */ (error).message);
  }

  const result = schema["~standard"].validate(input);
  return "then" in result ? result.then((settled) => use(valueOf(settled))) : use(valueOf(result));
}

/** @param {StandardSchemaV1.Result<unknown>} result */
function valueOf(result) {
  if (!result.issues) return result.value;
  const [{ path = [], message }] = result.issues, keys = path.map((part) => String(typeof part === "object" ? part.key : part));
  throw new Refusal("invalid-input", `${["input", ...keys].join(".")}: ${message}`);
}
