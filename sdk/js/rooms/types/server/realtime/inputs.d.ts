import type { Session } from "@trunkline/backend";
import type { Reader } from "../../shared/realtime/bytes.js";
import type { PacketHeader } from "../../shared/realtime/protocol.js";
import type { RealtimeSettings } from "./settings.js";
export type SavedInputs = [user: string, page: string, applied: number][];
export type QueuedInput = {
    number: number;
    names: string[];
    json: string;
    session: Session;
};
export type Player = {
    credit: number;
    queues: Map<string, InputQueue>;
};
/** The numbered inputs of one client. */
export declare class InputQueue {
    #private;
    applied: number;
    /** @type {QueuedInput[]} */
    waiting: QueuedInput[];
    /** The session that has synced last for the client. @type {Session | undefined} */
    session: Session | undefined;
    /** The last tick in which the queue got its turn. */
    servedAt: number;
    /** The last tick after which no input was waiting. */
    emptyAt: number;
    /** @param {number} applied @param {number} limit */
    constructor(applied: number, limit: number);
    get received(): number;
    /** Queues the new inputs of a packet, and throws if it is malformed. @param {PacketHeader} header @param {Reader} reader @param {Session} session */
    receive({ first, hasBase }: PacketHeader, reader: Reader, session: Session): void;
    take(): QueuedInput;
}
/** All inputs of a room. A user's tabs share one input per tick, so that neither more tabs nor faster sending gains anything. */
export declare class Inputs {
    #private;
    /** @param {RealtimeSettings} settings @param {SavedInputs} saved */
    constructor(settings: RealtimeSettings, saved: SavedInputs);
    /** Returns a client's queue, which outlasts its sessions. @param {Session} session @param {string} page @param {Session[]} sessions the room's */
    attach(session: Session, page: string, sessions: Session[]): any;
    /** @param {string} user who has left */
    drop(user: string): void;
    /** Returns the inputs for the next tick, and drops those of users who are not online. @param {ReadonlySet<string>} online */
    take(online: ReadonlySet<string>): QueuedInput[];
    /** @returns {SavedInputs | undefined} */
    save(): SavedInputs | undefined;
}
