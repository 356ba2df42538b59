import type { Session } from "@trunkline/backend";
import type { Host } from "./host.js";
/** Turns a room's sessions into users who join and leave. The list of those users is saved, so a crash neither repeats a join nor loses a leave. */
export declare class Presence {
    #private;
    /** @param {Host} host */
    constructor(host: Host);
    /** Throws a CloseError if the room refuses the user. @param {Session} session */
    join(session: Session): Promise<void>;
    /** Lets the waiting sessions join if the room has just been created. */
    admitWaiting(): Promise<void>;
    /** @param {Session} session */
    leave(session: Session): Promise<void>;
    /** Call it when the users of the room's last backend have had their time to return. */
    dropAbsent(): void;
}
