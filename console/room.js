// One room and its sessions.

import { h } from "./dom.js";
import { request, runAction, state, withQuery } from "./state.js";
import { count, formatRoundTrip, omissions, table, timestamp, userLabel } from "./widgets.js";

const MAX_ROWS = 200;

const COLUMNS = {
  Name: userLabel,
  Node: ({ nodeId }) => nodeId,
  Transport: ({ transport }) => transport,
  "Round trip": ({ rttMillis }) => formatRoundTrip(rttMillis),
  Joined: ({ joinedAt }) => timestamp(joinedAt),
};

const roomPath = (room) => `rooms/${encodeURIComponent(room)}`;

export const load = ({ room, app }) => request("GET", withQuery(`${roomPath(room)}/sessions`, { app, limit: MAX_ROWS }));

export function view(parameters, list) {
  const { appId: app = parameters.app, room = parameters.room } = list.sessions[0] ?? {};
  const placement = state.live.rooms.find((other) => other.room === room && other.appId === app);
  const name = list.sessions.find(({ roomName }) => roomName)?.roomName ?? room;
  const disconnectsHref = withQuery("#disconnects", { room: name, app });
  const { readOnly } = state.viewer;
  async function closeRoom() {
    const { unresponsiveNodes } = await request("DELETE", withQuery(roomPath(room), { app }));
    if (unresponsiveNodes) throw new Error(`close room: no response from ${unresponsiveNodes.join(", ")}; check the nodes and retry`);
    location.assign(disconnectsHref);
  }
  return h("section",
    h("div.row",
      h("h1.grow", `Room ${name}`),
      !readOnly && confirmedButton("Close this room", `Close ${name} and disconnect its players?`, closeRoom)),
    h("p.muted",
      count(list.total, "player"),
      placement?.nodeId && `, on backend ${placement.backendName} at ${placement.nodeId}`,
      !readOnly && [" · ", h("a", { href: withQuery("#play", { room: name, app }) }, "Join in the playground")],
      " · ", h("a", { href: disconnectsHref }, "Recent disconnects")),
    table(list.sessions, { ...COLUMNS, Action: !readOnly && disconnectButton }, "Nobody is in this room."),
    omissions(list.sessions.length, list, `trunkline sessions ${room}`));
}

function disconnectButton({ appId, room, sessionId, name, user }) {
  const disconnect = () => request("DELETE", withQuery(`${roomPath(room)}/sessions/${sessionId}`, { app: appId }));
  return confirmedButton("Disconnect", `Disconnect ${name || user}?`, disconnect);
}

function confirmedButton(label, question, action) {
  function onclick() {
    if (confirm(question)) runAction(action);
  }
  return h("button.compact.bad", { key: question, onclick }, label);
}
