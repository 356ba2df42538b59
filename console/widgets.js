// Formatting and elements that several pages use.

import { h } from "./dom.js";
import { state, withQuery } from "./state.js";

export const formatNumber = new Intl.NumberFormat("en", { maximumFractionDigits: 0 }).format;
export const formatTime = (time) => new Date(time).toTimeString().slice(0, 8);
export const formatRoundTrip = (millis) => millis ? `${Math.max(millis, 0.1).toFixed(millis < 10 ? 1 : 0)} ms` : "not measured";
export const count = (number, noun) => `${formatNumber(number)} ${noun}${number === 1 ? "" : "s"}`;
export const appName = (id) => state.viewer.apps.find(({ appId }) => appId === id)?.name || id.slice(0, 12);
export const hasFailed = (node) => node.status === "silent" || node.status === "gone";
export const roomHref = ({ appId, room }) => withQuery("#room", { room, app: appId });
export const userLabel = ({ name, user }) => [name || user, name && h("small", user)];

const compareNames = new Intl.Collator("en", { numeric: true }).compare;

/** Sorts by name, so that a room keeps its place on the page while players join and leave. */
export const sortRooms = (rooms) => rooms.toSorted((a, b) => compareNames(a.name || a.room, b.name || b.room));

/** Shows the time of day, preceded by the date for earlier days. */
export function timestamp(time) {
  const date = new Date(time).toLocaleDateString();
  return h("time", { datetime: time }, date !== new Date().toLocaleDateString() && `${date} `, formatTime(time));
}

/** `columns` maps each heading to a function that returns a row's cell. A column without a function is omitted. */
export function table(rows, columns, emptyText) {
  if (!rows.length) return h("p.muted", emptyText);
  const headings = Object.keys(columns).filter((heading) => columns[heading]);
  const cell = (row, heading) => h("td", { "data-heading": heading }, h("div", columns[heading](row)));
  return h("table",
    h("thead", h("tr", headings.map((heading) => h("th", heading)))),
    h("tbody", rows.map((row) => h("tr", headings.map((heading) => cell(row, heading))))));
}

/** Explains why a list of `shown` rows is incomplete. `command` is the command that lists more. */
export function omissions(shown, { total, unresponsiveNodes }, command) {
  return [
    total > shown && h("p.muted", `Showing ${formatNumber(shown)} of ${formatNumber(total)}. Run '${command}' for more.`),
    unresponsiveNodes && h("p.bad", `The list is incomplete: ${unresponsiveNodes.join(", ")} did not respond.`),
  ];
}

/** Describes a form that calls `submit` with the values of its fields and with the form element. */
export function form(submit, ...children) {
  function onsubmit(event) {
    event.preventDefault();
    submit(Object.fromEntries(new FormData(event.target)), event.target);
  }
  return h("form.row", { onsubmit }, children);
}

export const field = (name, label, attributes) =>
  h("input.grow", { name, placeholder: label, "aria-label": label, autocomplete: "off", ...attributes });

export function noBackendAdvice() {
  const nextStep = state.viewer.dev
    ? ["Start one, for example with ", h("code", "node examples/chat/backend.mjs")]
    : "Start one with the app's secret.";
  return h("p.muted", "No backend is attached. ", nextStep);
}
