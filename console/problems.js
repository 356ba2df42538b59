// The overview's section that lists what is wrong with nodes, links, backends, rooms, handlers and processes, now or in the last minutes.

import { h } from "./dom.js";
import { processProblems } from "./process.js";
import { state } from "./state.js";
import { backendProblem, failingText, roomProblem } from "./status.js";
import { backendLink, count, hasFailed, noBackendAdvice, roomHref, sortRooms, timestamp } from "./widgets.js";

const MAX_NAMED = 5;

/** @typedef {import("./status.js").Room} Room */
/** @typedef {{ appId: string, room: string, name?: string, handler: string, time: string }} Failure admin.LiveFailure */

/** @param {{ appId: string, room: string, name?: string }} room */
const link = (room) => h("a", { href: roomHref(room) }, room.name || room.room);

/** Returns links to the first MAX_NAMED rooms after sorting, and the number of the others. @param {Parameters<typeof link>[0][]} rooms */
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

/** @param {Room} room */
function describe(room) {
  const problem = roomProblem(room);
  if (problem === "failing" && room.failing) return `failing, because ${failingText(room.failing)}`;
  return problem === "waiting" ? `waiting, because ${room.waiting?.text}` : problem;
}

/** @param {Room[]} rooms */
function ofRooms(rooms) {
  // Return a line for each problem, with its rooms. Skip an empty room that has neither crashed nor failed, as its next use loads it.
  const matters = (/** @type {Room} */ room) => roomProblem(room) && (room.sessions > 0 || room.crash || room.failing || room.waiting?.function);
  return [...Map.groupBy(rooms.filter(matters), describe)].map(([problem, group]) => [nameRooms(group), `: ${problem}.`]);
}

/** @param {Failure} failure @param {Room[]} rooms */
function hasLoadedSince({ appId, room, handler }, rooms) {
  const now = rooms.find((other) => other.appId === appId && other.room === room);
  return handler === "load" && (now?.status === "firm" || now?.status === "free") && !now.failing;
}

/** @param {Failure[]} failures oldest first */
function ofHandlers(failures) {
  return [...Map.groupBy(failures, ({ handler }) => handler)].map(([handler, group]) =>
    [nameRooms(group), `: the handler "${handler}" failed, last at `, timestamp(group.at(-1)?.time), ". The backend's log has the error."]);
}

export function problemSection() {
  const live = /** @type {any} */ (state.live);
  const failures = live.failures.filter((/** @type {Failure} */ failure) => !hasLoadedSince(failure, live.rooms));
  const problems = [
    ...ofCluster(live), ...ofBackends(live.backends), ...ofRooms(live.rooms), ...ofHandlers(failures), ...processProblems(live.processProblems),
  ];

  if (!problems.length && live.backends.length) return h("section.problems", h("p.dot.good", "All backends are healthy, and no room with players has stopped."));
  if (!problems.length) return h("section.problems.advice", noBackendAdvice());
  return h("section.problems.alarming",
    h("h2", "Needs attention"),
    !live.backends.length && h("p.dot", "No backend is attached."),
    problems.map((problem) => h("p.dot", problem)));
}
