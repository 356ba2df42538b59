import { Alarm } from "./alarm.js";
import { Host } from "./host.js";
import { Presence } from "./presence.js";
import type { Handlers, Options } from "@trunkline/backend";
import type { RoomClass } from "../shared/types.js";
export type Rooms = Record<string, RoomClass | Handlers>;
export type Loaded = {
    host: Host;
    presence: Presence;
    alarm: Alarm;
};
/**
 * Turns a game's classes into handlers for `serve` of @trunkline/backend, which then needs the option `store`.
 * @param {Rooms} rooms
 * @param {Pick<Options, "rejoinWait" | "releaseAfter">} [options] those that `serve` gets
 * @returns {{ kinds: Record<string, Handlers> }}
 */
export declare function handlersOf(rooms: Rooms, { rejoinWait, releaseAfter }?: Pick<Options, "rejoinWait" | "releaseAfter">): {
    kinds: Record<string, Handlers>;
};
