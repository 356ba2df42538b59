// The words for the states of rooms and backends. The command line uses the same ones.

import { h } from "./dom.js";

/**
 * @typedef {{
 *   appId: string, room: string, name?: string, status: string, sessions: number, crash?: { action: string }, waiting?: { text: string },
 * }} Room
 * @typedef {{ appId: string, backendName: string, nodeId: string, draining: boolean, health?: string, otherStore?: boolean }} Backend
 */

/** Names what keeps a room from running, if anything does. @param {Room} room */
export function roomProblem({ status, crash, waiting }) {
  if (crash?.action === "quarantined") return "quarantined";
  if (status === "free") return "backend gone";
  return waiting ? "waiting" : "";
}

/** @param {Room} room */
export function roomStatus(room) {
  if (roomProblem(room)) return h("span.dot.bad", roomProblem(room));
  return room.status === "firm" ? h("span.dot.good", "running") : h("span.dot", "starting");
}

/** A backend that stops calls itself degraded. @param {Backend} backend */
export function backendProblem({ nodeId, draining, health, otherStore }) {
  if (!nodeId) return "detached";
  if (health && !(draining && health === "degraded")) return `${health}, see its log`;
  return otherStore ? "lacks the app's store" : "";
}

/** @param {Backend} backend */
export function backendStatus(backend) {
  if (backendProblem(backend)) return h("span.dot.bad", backendProblem(backend));
  return backend.draining ? h("span.dot", "draining") : h("span.dot.good", "attached");
}
