// What is wrong now, or has been in the last minutes, for the overview.

import { h } from "./dom.js";
import { processProblems } from "./process.js";
import { state } from "./state.js";
import { backendProblem, roomProblem } from "./status.js";
import { backendLink, count, hasFailed, noBackendAdvice, roomHref, sortRooms, timestamp } from "./widgets.js";

const MAX_NAMED = 5;

/** @typedef {import("./status.js").Room} Room */

/** @param {{ appId: string, room: string, name?: string }} room */
const link = (room) => h("a", { href: roomHref(room) }, room.name || room.room);

/** Names the first rooms of a group. @param {Parameters<typeof link>[0][]} rooms */
function nameRooms(rooms) {
  const named = sortRooms(rooms).slice(0, MAX_NAMED).map((/** @type {Room} */ room, /** @type {number} */ i) => [i > 0 && ", ", link(room)]);
  return [rooms.length === 1 ? "Room " : "Rooms ", named, rooms.length > MAX_NAMED && ` and ${count(rooms.length - MAX_NAMED, "other")}`];
}

/** @param {{ nodes: { nodeId: string }[], links: { from: string, to: string, connected: boolean }[] }} live */
function ofCluster({ nodes, links }) {
  return [
    ...nodes.filter(hasFailed).map(({ nodeId }) => [`Node ${nodeId} does not respond.`]),
    ...links.filter(({ connected }) => !connected).map(({ from, to }) => [`The link between ${from} and ${to} is down.`]),
  ];
}

/** @param {import("./status.js").Backend[]} backends */
function ofBackends(backends) {
  return backends.filter(backendProblem).map((backend) => ["Backend ", backendLink(backend.appId, backend.backendName), `: ${backendProblem(backend)}.`]);
}

/** @param {Room[]} rooms */
function ofRooms(rooms) {
  const describe = (/** @type {Room} */ room) => roomProblem(room) === "waiting" ? `waiting, because ${room.waiting?.text}` : roomProblem(room);
  const matters = (/** @type {Room} */ room) => roomProblem(room) && (room.sessions > 0 || room.crash); // an empty room loads on its next use
  return [...Map.groupBy(rooms.filter(matters), describe)].map(([problem, group]) => [nameRooms(group), `: ${problem}.`]);
}

/** @param {{ appId: string, room: string, name?: string, handler: string, time: string }[]} failures admin.LiveFailure, oldest first */
function ofHandlers(failures) {
  return [...Map.groupBy(failures, ({ handler }) => handler)].map(([handler, group]) =>
    [nameRooms(group), `: the handler "${handler}" failed, last at `, timestamp(group.at(-1)?.time), ". The backend's log has the error."]);
}

export function problemSection() {
  const live = /** @type {any} */ (state.live);
  const problems = [
    ...ofCluster(live), ...ofBackends(live.backends), ...ofRooms(live.rooms), ...ofHandlers(live.failures), ...processProblems(live.processProblems),
  ];
  if (!problems.length && live.backends.length) return h("section.problems", h("p.dot.good", "All backends are healthy, and no room with players has stopped."));
  if (!problems.length) return h("section.problems.advice", noBackendAdvice());
  return h("section.problems.alarming",
    h("h2", "Needs attention"),
    !live.backends.length && h("p.dot", "No backend is attached."),
    problems.map((problem) => h("p.dot", problem)));
}
