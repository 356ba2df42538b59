// The list of rooms.

import { h } from "./dom.js";
import { state } from "./state.js";
import { roomStatus } from "./status.js";
import { appName, backendLink, field, form, formatNumber, omissions, roomHref, sortRooms, table } from "./widgets.js";

export function view() {
  const { rooms, nodes, samples } = state.live;
  const columns = {
    Room: (room) => h("a", { href: roomHref(room) }, room.name || room.room),
    App: state.viewer.apps.length > 1 && !state.app && ((room) => appName(room.appId)),
    Status: roomStatus,
    Connections: (room) => formatNumber(room.sessions),
    Backend: (room) => backendLink(room.appId, room.backendName) || "none",
    Node: nodes.length > 1 && ((room) => room.nodeId && `${room.nodeId} (${room.region})`),
  };
  const openRoom = ({ room }) => location.assign(roomHref({ room, appId: state.app }));
  return h("section.rooms",
    h("h1", "Rooms"),
    form(openRoom, field("room", "Room name or ID", { required: true }), h("button", "Open")),
    table(sortRooms(rooms), columns, ["No room exists yet. Join one in the ", h("a", { href: "#play" }, "playground"), "."]),
    omissions(rooms.length, { total: samples.at(-1).rooms }, "trunkline rooms"));
}
