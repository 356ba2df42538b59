// The list of rooms.

import { roomProblem } from "./crash.js";
import { h } from "./dom.js";
import { state } from "./state.js";
import { appName, backendLink, field, form, formatNumber, omissions, roomHref, sortRooms, table } from "./widgets.js";

export function view() {
  const { rooms, samples } = state.live;
  const columns = {
    Room: (room) => h("a", { href: roomHref(room) }, room.name || room.room),
    App: state.viewer.apps.length > 1 && ((room) => appName(room.appId)),
    Players: (room) => formatNumber(room.sessions),
    Backend: (room) => backendLink(room.appId, room.backendName) || "none",
    Problem: rooms.some(roomProblem) && ((room) => roomProblem(room) && h("span.dot.bad", roomProblem(room))),
    "Owner node": (room) => room.nodeId && `${room.nodeId} (${room.region})`,
  };
  const openRoom = ({ room }) => location.assign(roomHref({ room, appId: state.app }));
  return h("section",
    h("h1", "Rooms"),
    form(openRoom, field("room", "Room name or ID", { required: true }), h("button", "Open")),
    table(sortRooms(rooms), columns, ["No room exists yet. Join one in the ", h("a", { href: "#play" }, "playground"), "."]),
    omissions(rooms.length, { total: samples.at(-1).rooms }, "trunkline rooms"));
}
