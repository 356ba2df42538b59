// The overview: live numbers, the map, events, and rooms by backend.

import { lineChart, sparkline } from "./chart.js";
import { roomProblem } from "./crash.js";
import { h } from "./dom.js";
import { worldMap } from "./map.js";
import { networkControls } from "./network.js";
import { request, runAction, state } from "./state.js";
import { backendLink, count, formatNumber, formatRoundTrip, noBackendAdvice, omissions, roomHref, sortRooms, timestamp } from "./widgets.js";

const MAX_TILES = 12; // rooms shown per backend

export function view() {
  const { live, viewer } = state;
  return [
    figures(live.samples),
    viewer.role === "operator" && networkControls(live.network),
    h("section.two-thirds", h("h2", "Nodes and links"), worldMap(live), viewer.devActions && linkActions(live.links)),
    h("section.third", h("h2", "What happened"), eventList(live.events)),
    h("section.third", regionChart(live)),
    h("section.two-thirds",
      h("h2", "Backends and their rooms"),
      live.backends.length ? h("div.backends", live.backends.map(backendCard)) : noBackendAdvice(),
      omissions(live.backends.length, { total: live.samples.at(-1).backends }, "trunkline backends"),
      roomsWithoutBackend(live.rooms)),
  ];
}

function figures(samples) {
  const hasRates = state.viewer.role === "operator" && !state.app; // nodes count traffic only for all apps together
  const rates = samples.flatMap(({ perSecond }) => perSecond ?? []);
  const figure = (title, rows, name) => h("section.figure", { class: rows === rates ? "quarter" : "third" },
    h("h2", title),
    h("strong", rows.length ? formatNumber(rows.at(-1)[name]) : "–"),
    sparkline(rows.map((row) => row[name])));
  return [
    figure("Players", samples, "sessions"),
    figure("Rooms", samples, "rooms"),
    figure("Backends", samples, "backends"),
    hasRates && [
      figure("Frames a second", rates, "messages"),
      figure("Joins a second", rates, "joins"),
      figure("Leaves a second", rates, "leaves"),
      figure("Requests a second", rates, "requests"),
    ],
  ];
}

function eventList(events) {
  if (!events.length) return h("p.muted", "Changes of backends, nodes and links appear here.");
  return h("ol.events", events.toReversed().map(({ time, text, warning }) =>
    h("li", timestamp(time), h("span", { class: warning && "bad" }, text))));
}

function regionChart({ nodes, samples }) {
  const regions = [...new Set(nodes.map(({ region }) => region))].sort();
  const series = regions.map((name) => {
    const values = samples.map(({ sessionsByRegion }) => sessionsByRegion?.[name] ?? null); // absent while the region is silent
    return { name, values, total: values.at(-1) };
  });
  return lineChart({ title: "Players by region", times: samples.map(({ time }) => Date.parse(time)), series, zoomable: false });
}

function devButton(label, path, disabled) {
  return h("button.compact", { key: path, disabled, onclick: () => runAction(() => request("POST", `dev/${path}`)) }, label);
}

function linkActions(links) {
  const button = ({ from, to, connected }) => devButton(`Cut this link: ${from} – ${to}`, `links/${from}/${to}/cut`, !connected);
  return links.length > 0 && h("details", h("summary", "Cut a link for a few seconds"), h("div.row", links.map(button)));
}

function roomTile(room) {
  const problem = roomProblem(room);
  return h("a", { href: roomHref(room), title: count(room.sessions, "player") },
    room.name || room.room, " ", h("b", room.sessions), problem && h("span.bad", ` ${problem}`));
}

function roomsWithoutBackend(rooms) {
  const orphans = rooms.filter(({ status }) => status === "free");
  return orphans.length > 0 && [
    h("h2", "Rooms whose backend is gone"),
    h("div.room-tiles", sortRooms(orphans.slice(0, MAX_TILES)).map(roomTile), orphans.length > MAX_TILES && h("a", { href: "#rooms" }, "more")),
  ];
}

function backendCard(backend) {
  const rooms = sortRooms(state.live.rooms.filter((room) => room.backend === backend.backend).slice(0, MAX_TILES));
  const isBot = backend.backendName.startsWith("bot-backend-");
  const facts = [
    backend.nodeId ? `at ${backend.nodeId} (${backend.region})` : "no owner node",
    count(backend.sessions, "player"),
    backend.rttMillis && formatRoundTrip(backend.rttMillis),
    backend.version && `version ${backend.version}`,
    backend.draining && "draining",
    backend.health,
    backend.otherStore && "lacks the app's store",
  ];
  return h("div.backend",
    h("div.row",
      h("b.grow", backendLink(backend.appId, backend.backendName)),
      state.viewer.devActions && isBot && devButton("Stop this backend", `backends/${backend.backend}/stop`)),
    h("small", facts.filter(Boolean).join(", ")),
    h("div.room-tiles",
      rooms.map(roomTile),
      backend.rooms > rooms.length && h("a", { href: "#rooms" }, `${formatNumber(backend.rooms - rooms.length)} more`)));
}
