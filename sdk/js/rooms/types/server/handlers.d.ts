import { Alarm } from "./alarm.js";
import { Host } from "./host.js";
import { Presence } from "./presence.js";
import type { Handlers } from "@trunkline/backend";
import type { RoomClass } from "../shared/types.js";
export type Rooms = Record<string, RoomClass | Handlers>;
export type Loaded = {
    host: Host;
    presence: Presence;
    alarm: Alarm;
};
/** @import { Handlers, Room } from "@trunkline/backend" */
/** @import { RoomClass } from "../shared/types.js" */
/** A game's kinds of rooms by their names. Each is a class that extends `Room`, or has plain handlers. @typedef {Record<string, RoomClass | Handlers>} Rooms */
/** The `room.data` of a typed room. @typedef {{ host: Host, presence: Presence, alarm: Alarm }} Loaded */
/**
 * Returns the handlers of a game, for `serve` of @trunkline/backend. That needs the option `store`.
 * @param {Rooms} rooms
 * @returns {{ kinds: Record<string, Handlers> }}
 */
export declare function handlersOf(rooms: Rooms): {
    kinds: Record<string, Handlers>;
};
