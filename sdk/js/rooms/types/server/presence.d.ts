import type { Session } from "@trunkline/backend";
import type { Host } from "./host.js";
/** Turns a room's sessions into users who join and leave. The list of those users is saved, so a crash neither repeats a join nor loses a leave. */
export declare class Presence {
    #private;
    /** @param {Host} host @param {number} rejoinWait how long the users of the room's last backend have to return */
    constructor(host: Host, rejoinWait: number);
    /** Throws a CloseError if the room refuses the user. @param {Session} session */
    join(session: Session): Promise<void>;
    /** Call it when a page sends a message or reconnects. A page that is about to create the room must not run out of time. @param {Session} session */
    noteActivity(session: Session): void;
    /** Lets the waiting sessions join if the room has just been created. */
    admitWaiting(): Promise<void>;
    /** @param {Session} session */
    leave(session: Session): Promise<void>;
}
