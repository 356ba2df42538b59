import type { RoomState } from "./room.js";
import type { Stalls } from "./stalls.js";
export type PendingCall = {
    room: RoomState;
    name: string;
    isHandler: boolean;
    since: number;
    endStall?: () => void;
};
/**
 * An asynchronous call of a handler or a tracked function.
 * @typedef {{ room: RoomState, name: string, isHandler: boolean, since: number, endStall?: () => void }} PendingCall
 */
/** Turns the slow calls of a backend's rooms into stalls. */
export declare class SlowCalls {
    #private;
    /** @param {Stalls} stalls */
    constructor(stalls: Stalls);
    /** @param {RoomState} room @param {string} name @param {boolean} isHandler @returns {PendingCall} */
    begin(room: RoomState, name: string, isHandler: boolean): PendingCall;
    /** @param {PendingCall} call */
    end(call: PendingCall): void;
}
/** Truncates a name, and replaces the characters that could break a log line or a format string. @param {string} name */
export declare function cleanName(name: string): string;
