// What happened to one user.

import { fitAxis, lineChart, timeline } from "./chart.js";
import { h } from "./dom.js";
import { hashWith, rangeChoices, rangeOf, withLeadIn } from "./range.js";
import { loadEvents, missingEvents, stepList } from "./records.js";
import { connectionsOf, stepsOf } from "./story.js";
import { appName, field, form, formatRoundTrip, formatValue, roomLink, table, timestamp, userLabel } from "./widgets.js";

const RECENT_EVENTS = 200;
const MAX_USERS = 50;

const rangeFor = (parameters) => rangeOf(parameters, "24h");

export function load(parameters) {
  const { app, user } = parameters;
  const range = rangeFor(parameters);
  return user
    ? loadEvents({ app, user }, withLeadIn(range))
    : loadEvents({ app, kind: "joined,refused,moved,disconnected,left", limit: RECENT_EVENTS }, range);
}

const latestByUser = (events) => [...Map.groupBy(events.toReversed(), ({ appId, user }) => `${appId} ${user}`).values()]
  .map(([latest]) => latest).filter(({ user }) => user);

function userTable(title, users) {
  const severalApps = users.some(({ appId }) => appId !== users[0].appId);
  return h("section",
    h("h2", title),
    table(users.slice(0, MAX_USERS), {
      User: userLabel,
      App: severalApps && (({ appId }) => appName(appId)),
      Room: roomLink,
      Time: ({ time }) => timestamp(time),
      "Last event": ({ text }) => text,
    }, "No user has joined or left in this range."));
}

const endText = ({ end, open }) => end?.reason ?? end?.text ?? (open ? "no end in this range" : "not recorded");

const CONNECTION_COLUMNS = {
  From: ({ from }) => timestamp(from),
  Until: ({ to, end }) => end ? timestamp(to) : "–",
  Room: roomLink,
  Node: ({ nodeId, region }) => `${nodeId} (${region})`,
  Transport: ({ transport }) => transport,
  "Round trip": ({ rttMillis }) => formatRoundTrip(rttMillis),
  Held: ({ holds }) => formatValue(holds.reduce((sum, { from, to }) => sum + to - from, 0) || null, "milliseconds"),
  End: endText,
};

function lane(connection) {
  const { from, to, nodeId, transport, rttMillis, room, roomName, holds, silent, next } = connection;
  const duration = (span) => formatValue(span.to - span.from, "milliseconds");
  return {
    label: [nodeId, transport, rttMillis && formatRoundTrip(rttMillis), `room ${roomName || room}`].filter(Boolean).join(" · "),
    spans: [
      { from, to, kind: "color-1", text: `${duration(connection)} at ${nodeId}; end: ${endText(connection)}` },
      ...silent && next ? [{ from: to, to: next.from, kind: "unknown", text: `no records from ${nodeId}` }] : [],
      ...holds.map((hold) => ({ ...hold, kind: "held", text: `held for ${duration(hold)}` })),
    ],
  };
}

/** Draws one line per node. An event reports each large change, so a round trip is valid until the connection's next one. */
function roundTripChart(connections, axis, { silent, csv }) {
  const changes = connections.flatMap(({ events, to }) => [...events.map(({ time }) => Date.parse(time)), to, to + 1]);
  const times = [...new Set([axis.from, ...changes, axis.to])].filter((time) => axis.from <= time && time <= axis.to).sort((a, b) => a - b);
  const series = [...Map.groupBy(connections, ({ nodeId }) => nodeId)].map(([name, own]) => {
    const values = times.map((time) => own.findLast(({ from, to }) => from <= time && time <= to)?.events
      .findLast((event) => event.rttMillis && Date.parse(event.time) <= time)?.rttMillis ?? null);
    return { name, values, total: values.findLast((value) => value !== null) };
  });
  return lineChart({
    title: "Round trip", note: "at each event; changes below 20 ms cause no event", axis, times, series, silent, csv,
    stepped: true, unit: "milliseconds", empty: "Not measured.",
  });
}

function story(range, list) {
  const all = connectionsOf(list, Math.min(range.to, Date.now()));
  const connections = all.filter(({ to }) => to >= range.from);
  const axis = fitAxis(range, connections);
  const legend = { "color-1": "connected", held: "held: the room had no backend", ...all.some(({ silent }) => silent) && { unknown: "not recorded" } };
  const steps = stepsOf(list.events.filter(({ time }) => Date.parse(time) >= range.from), all);
  return [
    connections.length > 0 && h("section",
      timeline({ title: "Sessions", axis, lanes: connections.map(lane), legend, silent: list.silent, csv: list.csv },
        () => table(connections, CONNECTION_COLUMNS)),
      roundTripChart(connections, axis, list)),
    h("section", h("h2", "What happened"), steps.length ? stepList(steps) : h("p.muted", "Nothing changed in this range.")),
  ];
}

export function view(parameters, list) {
  const range = rangeFor(parameters);
  const users = latestByUser(list.events);
  const exact = users.filter(({ user }) => user === parameters.user); // another user may have this ID as a name
  const [found] = parameters.user ? [exact, users].find((matches) => matches.length === 1) ?? [] : [];
  const search = ({ user }) => location.assign(hashWith({ user: user.trim(), app: "" }));
  const isOwn = ({ appId, user }) => appId === found.appId && user === found.user;
  return [
    h("section.toolbar",
      h("div.row", h("h1.grow", found ? [found.name || found.user, found.name && h("small", found.user)] : "People"), rangeChoices(range)),
      form(search, field("user", "User name or ID", { value: parameters.user }), h("button", "Find")),
      missingEvents({ ...list, more: list.more && Boolean(parameters.user) })),
    !parameters.user && userTable("Recent users", users),
    found && story(range, { ...list, events: list.events.filter(isOwn) }),
    parameters.user && !found && (users.length
      ? userTable(`Several users match ${parameters.user}`, users)
      : h("section.muted", `No event of ${parameters.user} is recorded in this range. Check the name or ID, or select a longer range.`)),
  ];
}
