import type { Caller, Room } from "@trunkline/backend";
import type { Host } from "./host.js";
/** @param {Room} room @param {string} target @param {string} question */
export declare function askRoom(room: Room, target: string, question: string): Promise<unknown>;
/** @param {Host} host @param {Request} request @param {Caller} caller */
export declare function answer(host: Host, request: Request, caller: Caller): Promise<Response>;
