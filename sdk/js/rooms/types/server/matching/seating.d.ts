import { Refusal } from "../../shared/errors.js";
import type { Host } from "../host/host.js";
/** @import { Host } from "../host/host.js" */
/** Enforces one room's seats, and keeps its matchmaker informed. */
export declare class Seating {
    #private;
    /** The matchmaker's name, or undefined for a private room. */
    matchmaker: string | undefined;
    /** @param {Host} host @param {string} id @param {number} count */
    constructor(host: Host, id: string, count: number);
    /** @param {string} user who is not online yet */
    refusalOf(user: string): Refusal<"closed"> | Refusal<"full"> | undefined;
    /** Reports a change of the seats, in the same commit. */
    update(): void;
}
