import { Publisher } from "./publisher.js";
import { RoomRecord } from "./record.js";
import type { Room } from "@trunkline/backend";
import type { Outcome } from "../shared/protocol.js";
import type { Kind } from "./kind.js";
import type { Change } from "./publisher.js";
import type { Caller } from "./run.js";
export type Step = {
    /**
     * the function's name. `create` and the functions in WITHOUT_CALLER have rules of their own
     */
    name: string;
    action: () => unknown;
    caller?: Caller;
    /**
     * replaces the room's list if the function succeeds
     */
    online?: readonly string[];
    /**
     * whether the caller gets the result
     */
    returns?: boolean;
    access?: "read" | "write";
};
/** One loaded room. It runs each function of the room's class, and applies its changes together or not at all. */
export declare class Host {
    #private;
    kind: Kind;
    room: Room<any, any>;
    instance: import("./kind.js").Instance;
    record: RoomRecord;
    publisher: Publisher;
    /**
     * Creates a room's object, its RoomRecord from the saved content, and its Publisher. It throws if the room cannot be loaded.
     * @param {Kind} kind @param {Room} room @param {string} id
     */
    constructor(kind: Kind, room: Room, id: string);
    /**
     * Runs a function of the room's class, applies its changes, and returns its result. A refusal is returned and an exception is thrown,
     * and both leave the room unchanged. In the functions of WITHOUT_CALLER, a thrown refusal counts as an exception.
     * @param {Step} step
     * @returns {Promise<Outcome>}
     */
    run({ name, action, caller, online, returns, access }: Step): Promise<Outcome>;
    /**
     * Runs a function like `run`, but refuses it if the room is deleted or missing. A `create` that succeeds makes a missing room present
     * instead, and is refused if the room exists.
     * @param {Step} step
     */
    runIfPresent(step: Step): Promise<Outcome>;
    /** Publishes the room's current state to its pages, once that state is committed. @param {Omit<Change, "moment">} [extra] */
    publish(extra?: Omit<Change, "moment">): void;
    /**
     * Reports an error by throwing it inside `room.do`, where the SDK catches it, so that the log, a rollout and the test kit learn of it.
     * @param {unknown} error
     */
    report(error: unknown): void;
}
