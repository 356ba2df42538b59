import type { Room } from "@trunkline/backend";
import type { Report } from "./listing.js";
export type Status = [open?: Report | null, withheld?: Report];
/** Keeps one room's matchmaker informed, with at most one request in flight. */
export declare class Reports {
    #private;
    /** Settles when the changes so far have been reported, or have failed to be. */
    sent: Promise<void>;
    /** @param {Room} room @param {string} matchmaker its name @param {string} id @param {() => Status} describe @param {boolean} isListed */
    constructor(room: Room, matchmaker: string, id: string, describe: () => Status, isListed: boolean);
    /**
     * Asks whether the room's ID may open it, and returns the parties that are on their way, or undefined if not. It rejects if the
     * matchmaker does not respond.
     * @param {string} opener @param {string} region @returns {Promise<string[][] | undefined>}
     */
    askToOpen(opener: string, region: string): Promise<string[][] | undefined>;
    /** Reports the room's status as soon as the request in flight has ended. */
    send(): void;
}
