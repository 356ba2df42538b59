import { Call, Room } from "./room.js";
import type { Definition, RoomClass } from "../shared/types.js";
import type { Surroundings } from "./run.js";
/** One typed kind of room: what its class declares, checked when the backend starts. */
export declare class Kind {
    #private;
    name: string;
    version: number;
    /** The tick interval in milliseconds, or 0 for a kind without ticks. */
    tickEvery: number;
    hasPostFailed: boolean;
    /** Whether the kind's class has `create`, so that its rooms exist only after that has run. */
    needsCreate: boolean;
    /** @param {string} name @param {RoomClass} Class @param {Map<RoomClass, string>} all the name of each class in the game */
    constructor(name: string, Class: RoomClass, all: Map<RoomClass, string>);
    /** Returns the name of another room of the game. @param {RoomClass} Class @param {string} id */
    nameOfRoom(Class: RoomClass, id: string): string;
    /** @param {string} id @param {Surroundings} surroundings */
    instantiate(id: string, surroundings: Surroundings): Instance;
}
/** Wraps the object of one loaded room. It lists the calls and events for pages, and finds the methods that other rooms may call. */
export declare class Instance {
    object: Room & Definition;
    firstState: object;
    /** @type {Map<unknown, Call<unknown, unknown>>} */
    calls: Map<unknown, Call<unknown, unknown>>;
    /** @type {Map<object, string>} */
    eventNames: Map<object, string>;
    /** @param {Room & Definition} object @param {Surroundings} surroundings */
    constructor(object: Room & Definition, surroundings: Surroundings);
    /**
     * Returns a method that other rooms may call. It throws if the method is missing, which a later release may fix.
     * @param {unknown} name @returns {(...args: unknown[]) => unknown}
     */
    method(name: unknown): (...args: unknown[]) => unknown;
}
