import type { Handlers, Room } from "@trunkline/backend";
import { lobby } from "./lobby.ts";
import { match } from "./match.ts";

const kind = (room: Room): Handlers => room.id === "lobby" ? lobby : match;

export const handlers: Handlers = {
  load: (room) => kind(room).load?.(room),
  save: (room) => kind(room).save?.(room),
  join: (room, session) => kind(room).join?.(room, session),
  leave: (room, session) => kind(room).leave?.(room, session),
  message: (room, session, message) => kind(room).message?.(room, session, message),
  request: (room, request, caller) => kind(room).request?.(room, request, caller) ?? new Response(null, { status: 404 }),
  alarm: (room, info) => kind(room).alarm?.(room, info),
};
