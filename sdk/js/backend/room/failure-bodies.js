// Encodes the answers to a dry run and to a request for recent failures. wire/check_failures.go has the layouts.

import { handlerNumber } from "../handlers.js";
/** @import { TracedHandler } from "../handlers.js" */
/** @import { Culprit, Entry } from "./failure-log.js" */

/** The size limit of a frame's user field. */
const MAX_BODY = 1 << 10;

/** Appends the first failures to a body, as many as fit. @param {(Culprit & Partial<Entry>)[]} failures */
export function encodeFailures(failures, body = Buffer.alloc(0)) {
  const now = performance.now();
  for (const { number = 0, room = 0n, at = now, handler, source, name = "" } of failures) {
    const head = Buffer.alloc(22);
    head.writeBigUInt64BE(BigInt(number));
    head.writeBigUInt64BE(room, 8);
    head.writeUInt32BE(Math.max(Math.floor(now - at), 0), 16);
    head.writeUInt16BE(handlerNumber(handler), 20);

    const next = Buffer.concat([body, head, encodeText(source), encodeText(name)]);
    if (next.length > MAX_BODY) break;
    body = next;
  }
  return body;
}

/** @param {string} name the room's @param {TracedHandler} [failed] @param {Culprit[]} [failures] */
export function encodeDryRun(name, failed, failures = []) {
  return encodeFailures(failures, Buffer.concat([Buffer.of(0, failed ? handlerNumber(failed) : 0), encodeText(name)]));
}

/** @param {string} text */
function encodeText(text) {
  const bytes = Buffer.from(text).subarray(0, 255);
  return Buffer.concat([Buffer.of(bytes.length), bytes]);
}
