import { CloseError } from "../checks.js";
import { Channel, SessionState } from "./session.js";
import type { Frame } from "../codec.js";
import type { Session } from "../api.js";
import type { Join } from "../tunnel/bodies.js";
import type { RoomState } from "../room/room.js";
import type { Router } from "../router.js";
export type FailedMessage = {
    session: SessionState;
    close?: CloseError;
};
/** The sessions of one room. It turns their frames into tasks of the room. */
export declare class RoomSessions {
    #private;
    /** The newest session of each client, by `sessionKey`. @type {Map<string, SessionState>} */
    byKey: Map<string, SessionState>;
    /** The sessions between the calls of `join` and `leave`. @type {Map<Session, SessionState>} */
    present: Map<Session, SessionState>;
    /** @param {RoomState} room @param {Router} router */
    constructor(room: RoomState, router: Router);
    /** Starts or resumes a session. @param {Required<Frame>} frame @param {Join} join */
    open(frame: Required<Frame>, { roomName, userName, info, head }: Join): void;
    /** Tells the handlers that a client is back, or has had a gap. @param {Channel} channel */
    queueReconnect(channel: Channel): void;
    /** Queues the message that a Data frame completes. @param {Channel} channel @param {Required<Frame>} frame */
    receive(channel: Channel, frame: Required<Frame>): void;
    /** Commits a client's messages up to `seq` without waiting for `saveEvery`. @param {SessionState} session @param {number} seq */
    ackNow(session: SessionState, seq: number): void;
    /** Records a session's round trip or its client's silence, unless the client has changed to another connection. @param {Channel} channel @param {number} micros */
    roundTrip(channel: Channel, micros: number): void;
    /**
     * Ends a session after its queued messages, unless it has resumed on another channel by then.
     * @param {Channel} channel @param {boolean} mayResume whether the client has lost its connection
     */
    channelClosed(channel: Channel, mayResume: boolean): void;
    /** @param {SessionState} session @param {CloseError} error */
    closeSession(session: SessionState, error: CloseError): void;
    /** @param {Uint8Array} payload @param {Session | undefined} except @param {boolean} unreliable */
    broadcast(payload: Uint8Array, except: Session | undefined, unreliable: boolean): boolean;
    /** Records a client's last message that the room's previous backend handled. @param {Required<Frame>} frame */
    recordHandled(frame: Required<Frame>): void;
    /** Tells the node each client's last handled message, for the room's next backend. */
    reportHandled(): void;
    /** Drops the channels of all sessions, and marks the sessions as waiting to resume. Call it when the room's tunnel has closed. */
    suspend(): void;
    /** Counts the sessions that do not resume within RESUME_MS as disconnected. Call it when the room has a new tunnel. */
    resume(): void;
    /** Ends the sessions that have not resumed on the current tunnel. */
    expire(): void;
}
