// Events and errors that the client reports to the application.

import { decodeText } from "./runtime.js";

/** @typedef {"connecting" | "connected" | "reconnecting" | "closed"} Status */

/**
 * Why a room handles no messages. "unknown" stands for a reason of a later version.
 * @typedef {"no-backend" | "silent-backend" | "moving" | "no-quorum" | "no-link" | "loading" | "slow-store" | "no-lease" | "congested" | "slow-handler" | "unknown"} WaitReason
 */

/** The reasons by their numbers in a heartbeat, starting at 1. @type {WaitReason[]} */
export const WAIT_REASONS = [
  "no-backend", "silent-backend", "moving", "no-quorum", "no-link", "loading", "unknown", "slow-store", "no-lease", "congested", "slow-handler",
];

/**
 * The reason a connection ended or failed. If `final` is true, the client does not reconnect.
 * @typedef {{ code: number, reason: string, final: boolean }} Why
 */

/**
 * @typedef {object} Events
 * @property {(message: Message, info: { unreliable: boolean }) => void} message
 * @property {(status: Status, why?: Why) => void} status
 * @property {(reason: WaitReason | undefined) => void} waiting the room has started to wait, waits for another reason, or runs again
 * @property {(gap: { from: number, to: number, certain: boolean }) => void} gap messages from the backend are missing, or may be if
 *   `certain` is false: reload the room. `from` and `to` are the first and last sequence numbers, or 0 if unknown
 * @property {(lost: { from: number, to: number }) => void} lost the backend may not have handled the messages with these numbers,
 *   which `send` returned
 * @property {(to: { node: string, transport: string }) => void} moved the client switched to another node or transport
 */

/** The bytes of a message. `String(message)` is its text. */
export class Message extends Uint8Array {
  toString() {
    return decodeText(this);
  }
}

/** A permanent failure to join or stay in a room. See docs/reference/close-codes.md for the codes. */
export class RoomError extends Error {
  /** @param {Why} why */
  constructor({ code, reason }) {
    super(reason);
    this.name = "RoomError";
    this.code = code;
  }
}

/**
 * A reconnect policy: immediately to the same node ("now"), immediately to another node ("elsewhere"), after a backoff
 * ("later"), or "never".
 * @typedef {"now" | "elsewhere" | "later" | "never"} Reconnect
 */

/**
 * Returns the reconnect policy for a close code, including codes defined by backends. See docs/reference/close-codes.md.
 * @param {number} code
 * @returns {Reconnect}
 */
export const reconnect = (code) => {
  if ([1001, 1005, 1006, 1012].includes(code)) return "elsewhere";
  if (code === 4409) return "now";
  const later = code === 1011 || code === 1013 || (code >= 3000 && code < 3500) || (code >= 4000 && code < 4500);
  return later && ![4000, 4002, 4003, 4401, 4403, 4404, 4405, 4406].includes(code) ? "later" : "never";
};

/**
 * Maps an HTTP status to a close code.
 * @param {number} status
 */
export const codeOfStatus = (status) => status === 401 ? 4002 : status === 429 || status === 503 ? 1013 : 1006;

/**
 * Maps the failure of a login or a token function to a close code.
 * @param {any} error
 * @param {boolean} hasJoined a client that has joined waits for its login method to return
 */
export function codeOfError(error, hasJoined) {
  if (error?.code === "banned") return 4403;
  if (error?.code === "login_disabled" && !hasJoined) return 4002;
  return codeOfStatus(error?.status);
}
