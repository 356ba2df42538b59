import { CloseError } from "../checks.js";
import type { Markers } from "./markers.js";
import type { PlayerEvents } from "./player.js";
export type Address = {
    port: number;
    app: string;
    room: string;
    token: string;
    region?: string;
    version?: string;
};
export type SessionEvents = PlayerEvents & {
    note(event: string): void;
    changed(): void;
};
/** One client's session in a room, across its connections. */
export declare class ClientSession {
    #private;
    /** @type {"connecting" | "connected" | "dropped" | "closed"} */
    status: "connecting" | "connected" | "dropped" | "closed";
    /** Why the session has ended. @type {CloseError | undefined} */
    end: CloseError | undefined;
    /** The sequence number up to which the client's reliable messages are acknowledged or reported as lost. */
    completed: number;
    /** The number of the latest marker that has arrived. */
    marker: number;
    id: NonSharedBuffer;
    /** @param {Address} address @param {SessionEvents} events @param {Markers} markers */
    constructor(address: Address, events: SessionEvents, markers: Markers);
    connect(): void;
    /** Breaks the connection without a goodbye. */
    drop(): void;
    leave(): void;
    /**
     * Numbers a reliable message, keeps it until it is acknowledged, and writes it now if the session is connected. It returns the number.
     * @param {Buffer} data
     */
    send(data: Buffer): number;
    /** @param {Buffer} payload */
    sendUnreliable(payload: Buffer): void;
    /**
     * Asks the backend to acknowledge all messages so far, if the session is connected. An unreliable message gets no acknowledgement, so if
     * the last one was unreliable, it first sends a reliable marker.
     */
    flush(): void;
    /** Whether each reliable message of this session is acknowledged or lost. It is also true while the session is not connected. */
    get isFlushed(): boolean;
    /** Sends a heartbeat that makes the backend commit and acknowledge the messages so far, without waiting for its `saveEvery`. */
    askForAck(): void;
}
