// Says that a room's code has failed or has crashed its backends, or that its backend is gone.

import { h } from "./dom.js";
import { backendLink, timestamp } from "./widgets.js";

/** @type {Record<string, string>} */
const ACTIONS = {
  message_dropped: "The message was dropped, and its sender was told.",
  alarm_failed: "That counts as a failed run of the alarm.",
  user_refused: "That user cannot join.",
  request_refused: "That request is refused.",
  quarantined: "The room is quarantined.",
  lifted: "The room reaches its backends again.",
};

/** @param {{ handler: string, action: string, time: string, retryAt?: string }} crash */
export function crashNotice({ handler, action, time, retryAt }) {
  return h("p.bad", `The handler "${handler}" of this room crashed or blocked a backend at `, timestamp(time), `. ${ACTIONS[action] ?? ""}`,
    retryAt && [" The next try is at ", timestamp(retryAt), ", or after a deploy or 'trunkline rooms retry'."]);
}

/** @param {{ handler: string, time: string }} suspect */
export function suspectNotice({ handler, time }) {
  return h("p.bad", `The handler "${handler}" of this room was running in a crash, and its backend last crashed at `, timestamp(time),
    ". Outside 'trunkline dev', that call may wait until a backend has stayed up for some seconds.");
}

/**
 * Describes the last failure of a handler, if there is one.
 * @param {string} app @param {{ backendName: string, failedHandler?: string, failedAt?: string }[]} assignments
 */
export function failureNotice(app, assignments) {
  const last = assignments.findLast(({ failedHandler }) => failedHandler);
  return last && h("p.bad",
    `The handler "${last.failedHandler}" of this room failed on backend `, backendLink(app, last.backendName),
    last.failedAt && [" at ", timestamp(last.failedAt)], ". Only the backend has the error, so see its log.");
}

/** @param {string} app @param {string} backendName */
export function backendGoneNotice(app, backendName) {
  return h("p.bad", "Its backend ", backendLink(app, backendName), " is gone. The room needs a client, and a backend that is not draining.");
}
