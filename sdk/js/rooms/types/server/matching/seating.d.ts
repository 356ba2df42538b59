import { Refusal } from "../../shared/errors.js";
import { Reports } from "./reports.js";
import type { Session } from "@trunkline/backend";
import type { Host } from "../host/host.js";
import type { RoomContext } from "../host/run.js";
/** @import { Session } from "@trunkline/backend" */
/** @import { Host } from "../host/host.js" */
/** @import { RoomContext } from "../host/run.js" */
/** @import { Status } from "./reports.js" */
/** Where a matchmaker tells a room of a party, before it sends the members there. */
export declare const PARTY_PATH = "/party";
/** @type {WeakMap<RoomContext, Seating>} */
export declare const seatings: WeakMap<RoomContext, Seating>;
/** Enforces one room's seats, and keeps its matchmaker informed. */
export declare class Seating {
    #private;
    /** The name of the matchmaker that has issued the room's ID, or undefined if the game has chosen it. */
    matchmaker: string | undefined;
    /** @type {Reports | undefined} */
    reports: Reports | undefined;
    /** @param {Host} host @param {string} id @param {number} count */
    constructor(host: Host, id: string, count: number);
    /**
     * Runs a session's join. Only the first player to whom the matchmaker has given a room's ID opens that room. It throws a CloseError for
     * any other visitor of a missing room, and for a stranger who must wait for disconnected users.
     * @param {Session} session
     */
    join(session: Session): Promise<void>;
    /** @param {string} user who is not online yet */
    refusalOf(user: string): Refusal<"closed"> | Refusal<"full"> | undefined;
    /** Reports a change of the seats. It runs for every tick. */
    update(): void;
    /** Call it when a user may have lost or regained their last connection. */
    noteConnection(): void;
    /** @param {string} user @returns {readonly string[]} */
    partyOf(user: string): readonly string[];
    /** @param {Request} request from a server */
    isAnnouncement(request: Request): boolean;
    /** @param {Request} request */
    receiveAnnouncement(request: Request): Promise<Response>;
}
