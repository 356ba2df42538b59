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
    isUnhandled?: boolean;
};
/** The sessions of one room. It turns their frames into tasks that call the room's handlers, and sends the room's broadcasts. */
export declare class RoomSessions {
    #private;
    /** The newest session of each client, by `sessionKey`. @type {Map<string, SessionState>} */
    byKey: Map<string, SessionState>;
    /** The sessions between the calls of `join` and `leave`. @type {Map<Session, SessionState>} */
    present: Map<Session, SessionState>;
    /** The keys of the clients that `join` last rejected. They retry as resumed, but have not joined. @type {Map<string, true>} */
    rejected: Map<string, true>;
    /** @param {RoomState} room @param {Router} router */
    constructor(room: RoomState, router: Router);
    /**
     * Opens a channel for a client, in its existing session or a new one. It queues `join` if the session has not joined, and otherwise
     * accepts the channel and queues `reconnect`. A client that has missed its session's close is closed again instead.
     * @param {Required<Frame>} frame @param {Join} join
     */
    open(frame: Required<Frame>, { roomName, userName, info, head }: Join): void;
    /**
     * Queues a task that calls the handler `reconnect` for a session that was disconnected. After a gap or a change of the token's name or
     * data, it calls `disconnect` first if the session still counts as connected.
     * @param {Channel} channel
     */
    queueReconnect(channel: Channel, hasNewClaims?: boolean): void;
    /**
     * Assembles a Data frame, and queues the handler `message` once the message is complete. It drops a reliable message that is out of
     * sequence or follows the close, and an unreliable one if the room has a backlog or too many unreliable bytes waiting.
     * @param {Channel} channel @param {Required<Frame>} frame
     */
    receive(channel: Channel, frame: Required<Frame>): void;
    /** Returns who is charged for a session's CPU time. @param {Session} api */
    payerOf(api: Session): string;
    /** Closes a session whose handler has thrown, in a room that goes on without a decision of the handler `error`. @param {Session} api */
    closeAfterException(api: Session): void;
    /**
     * Marks a client's message `seq` as awaited, so that the room commits it without waiting for `saveEvery` as soon as it is handled.
     * @param {SessionState} session @param {number} seq
     */
    ackNow(session: SessionState, seq: number): void;
    /**
     * Stores a session's round trip from the node's report, which may instead say SILENT. It queues `disconnect` when the client falls
     * silent, and `reconnect` when it is heard again. It ignores a channel that is no longer the session's current one.
     * @param {Channel} channel @param {number} micros
     */
    roundTrip(channel: Channel, micros: number): void;
    /**
     * Removes a closed channel, and ends its session after the queued messages, unless the session has resumed on another channel by then. A
     * joined session that may resume is only reported as disconnected, and ends if it has not resumed within `rejoinWait`.
     * @param {Channel} channel @param {boolean} mayResume whether the client has lost its connection
     */
    channelClosed(channel: Channel, mayResume: boolean): void;
    /** @param {SessionState} session @param {CloseError} error */
    closeSession(session: SessionState, error: CloseError): void;
    /** @param {Uint8Array} payload @param {Session | undefined} except @param {boolean} unreliable */
    broadcast(payload: Uint8Array, except: Session | undefined, unreliable: boolean): boolean;
    /**
     * Stores in `#ended` the number of a client's last message that the room's previous backend handled, so that a resent message is skipped.
     * For its expiry, the room then counts as one that has had sessions.
     * @param {Required<Frame>} frame
     */
    recordHandled(frame: Required<Frame>): void;
    /** Tells the node the last handled message of each current or past client, up to MAX_ENDED_SESSIONS, for the room's next backend. */
    reportHandled(): void;
    /** Drops the channels of all sessions, and marks the sessions as waiting to resume. Call it when the room's tunnel has closed. */
    suspend(): void;
    /** Counts the sessions that do not resume within RESUME_MS as disconnected. Call it when the room has a new tunnel. */
    resume(): void;
    /** Queues the end of each suspended session that has not resumed on the current tunnel. */
    expire(): void;
}
