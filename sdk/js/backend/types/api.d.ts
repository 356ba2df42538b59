import type { Info } from "./tunnel/bodies.js";
import type { Data } from "./checks.js";
import type { FetchOptions } from "./requests/room-fetch.js";
import type { RoomState } from "./room/room.js";
import type { SessionState } from "./sessions/session.js";
/**
 * A room on this backend, such as a match or a document. Handlers receive the same object until the room leaves the backend.
 * @template [RoomData=any]
 * @template [SessionData=any]
 */
export declare class Room<RoomData = any, SessionData = any> {
    #private;
    /** The room's ID in base 36. Use it as the key for stored rooms. */
    id: string;
    /** The name that clients use for the room, or else the ID. A stored room keeps its name. See also `Session.joinedByID`. */
    name: string;
    /** The name of the room's kind, or "" if it has none. */
    kind: string;
    /** The number of this assignment of the room. A later backend has a higher epoch, so a database can use it as a fencing token. */
    epoch: bigint;
    /** Aborts when the room leaves this backend. */
    signal: AbortSignal;
    /** The application's state for the room. `load` or `create` must set it. @type {RoomData} */
    data: RoomData;
    /** The stored content during `load`, if the option `store` is set and the room has a commit. @type {Buffer | undefined} */
    saved: Buffer | undefined;
    /** @param {RoomState} state */
    constructor(state: RoomState);
    /** Whether the room waits for the backend's lease or for a stalled store. Handlers, `do` and `every` continue afterwards. */
    get paused(): boolean;
    /** Whether the backend's checks find that its store fails. A game loop keeps running meanwhile, but other rooms may not respond. */
    get storeFails(): boolean;
    /** The room's sessions. During `join`, the list includes the joining session. @returns {Session<SessionData>[]} */
    get sessions(): Session<SessionData>[];
    /** The time of the room's alarm in Unix milliseconds, or null. It is null inside the handler `alarm`, until that sets the next. */
    get alarm(): number | null;
    /**
     * Replaces the room's alarm. It is committed with the room's content, and runs the handler `alarm` even if the room has left by then.
     * It requires the `store` option. The alarm fires after the commit that sets it, unless an earlier one was already due.
     * It throws if the room has left this backend.
     * @param {number | Date | null} time in Unix milliseconds, or null to cancel. A time in the past is due at once
     */
    setAlarm(time: number | Date | null): void;
    /**
     * Sends a copy of `data` to the handler `post` of another room, exactly once and in order. It returns at once. The post is committed
     * with this room's content and leaves only afterwards, so it needs the option `store`. It throws if the data exceeds 32 KiB, or if too
     * many posts are unsent. The handler `postFailed` learns of a post that is given up later.
     * @param {string} target the name or ID of a room of the same app, which is loaded if necessary
     * @param {Data} data
     * @param {{ region?: string }} [options] `region`, such as a `session.info.region`, is where the post opens a new target. A room that is
     *   running or has a home stays where it is. An empty or unknown region means the region of this backend's node
     */
    post(target: string, data: Data, options?: {
        region?: string;
    }): void;
    /**
     * Throws what `post` would throw for one of these posts after the earlier ones, but posts nothing. After the check, the same handler
     * can make all of them.
     * @param {{ target: string, data: Data, region?: string }[]} posts
     */
    checkPosts(posts: {
        target: string;
        data: Data;
        region?: string;
    }[]): void;
    /**
     * Starts a commit as soon as possible, despite `saveEvery`, and waits until the store has the room's changes so far. That includes all
     * changes of the running handler, so the result rejects if one of the room's handlers awaits it. It needs the option `store`.
     * @param {{ lazy?: boolean }} [options] `lazy` lets the commit wait for up to a second. Use it if a message that `skipCommitWhen` has
     *   exempted turns out to change the room
     * @returns {Promise<boolean>} false if the room has left this backend without that commit, or is new and has accepted no caller
     */
    committed(options?: {
        lazy?: boolean;
    }): Promise<boolean>;
    /**
     * Keeps a new room out of the store until `condition` returns true at a commit, or the room posts or sets an alarm. Call it in `load`.
     * Until then, commits succeed without writing, so a reload forgets the room's state and which messages, posts and keys it has handled.
     * @param {() => boolean} condition
     * @returns {boolean} false if the call has no effect, because there is no store, or the room has or may have had stored content
     */
    storeWhen(condition: () => boolean): boolean;
    /**
     * Exempts messages that change nothing, such as cursor positions, from commits. If `condition` returns true for a message, the `message`
     * handler runs as usual, but the room is not saved for it. A crash may therefore lose or repeat the message.
     * @param {(session: Session<SessionData>, data: Buffer) => boolean} condition runs before each `message` handler. An exception counts as false
     */
    skipCommitWhen(condition: (session: Session<SessionData>, data: Buffer) => boolean): void;
    /**
     * Lets a response of the `request` handler leave without a commit, and returns it. Use it only if the handler has changed nothing, and the
     * response reveals nothing uncommitted.
     * @param {Response} response
     */
    skipCommitFor(response: Response): Response;
    /**
     * Keeps an empty room loaded until work outside its handlers has settled. A planned move or stop first waits for the work that is pending
     * then, within `finishWithin`. If the room has an alarm and leaves all the same, the next backend loads it without waiting for the alarm.
     * @param {PromiseLike<unknown>} work its rejection is ignored
     */
    keepLoadedUntil(work: PromiseLike<unknown>): void;
    /**
     * Makes the cluster load the room again if this backend crashes, even if no client returns. It lasts until the room is released, costs two
     * writes to the routing table, and needs the option `store`. Use `keepLoadedUntil` in `load` to keep such a room while it finishes its work.
     */
    wakeAfterCrash(): void;
    /**
     * Sends an HTTP request to another room, whose handler `request` sees `caller.server`. It travels through the backend's tunnel, so it
     * needs neither a URL nor a secret. Each body has at most 1 MiB. The response is complete, and a redirect is not followed.
     *
     * A handler that awaits the result blocks its room, so two rooms that ask each other wait until one gets a `TimeoutError`, unless
     * they set `whileWaiting`. The promise also rejects if the tunnel breaks or this room leaves meanwhile. The request may then have taken
     * effect. If the backend's stop or the loss of its tunnel ends the call, and the handler throws, the room is reloaded and handles the
     * same message, post or alarm again.
     * @param {string} target the name or ID of a room of the same app, which is loaded if necessary
     * @param {string} [path] the path within the room, with an optional query
     * @param {FetchOptions} [options]
     * @returns {Promise<Response>}
     */
    fetch(target: string, path?: string, options?: FetchOptions): Promise<Response>;
    /**
     * Sends a copy of `data` to every session. The result and the errors are the same as for `Session.send`.
     * @param {Data} data
     * @param {{ except?: Session, unreliable?: boolean }} [options]
     */
    broadcast(data: Data, options?: {
        except?: Session;
        unreliable?: boolean;
    }): boolean;
    /**
     * Runs a function between two handlers. Use it in timers. Awaiting the result inside one of the room's handlers deadlocks.
     * @param {() => unknown} action
     * @returns {Promise<boolean>} false if the room has left this backend or the function threw
     */
    do(action: () => unknown): Promise<boolean>;
    /**
     * Runs a function between two handlers at a fixed rate, until the room leaves this backend. Call it in `load` for a game loop. The rate
     * does not drift, and a due tick runs before queued messages. Ticks that are missed, because a handler is slow or the room is paused, are skipped.
     * @param {number} ms the interval, such as `1000 / 60`
     * @param {(elapsed: number) => unknown} action gets the milliseconds since its last call, or since the call of `every`
     * @param {{ batch?: boolean, when?: () => boolean, needsCommits?: () => boolean }} [options] `batch` saves CPU time if `message` only queues
     *   inputs for the tick. Unreliable messages then wait for the room's next tick or handler, and the first tick may come early, so that
     *   several rooms tick together. While `when` returns false, ticks are skipped, and the room reports no tick rate. While `needsCommits`
     *   returns true, the loop does not extend `pauseAfter`. Use it if clients cannot play without commits
     * @returns {() => void} a function that stops the ticks
     */
    every(ms: number, action: (elapsed: number) => unknown, options?: {
        batch?: boolean;
        when?: () => boolean;
        needsCommits?: () => boolean;
    }): () => void;
    /**
     * Runs a function immediately, and returns its result or rethrows its exception. If the function keeps failing or hangs, operators see
     * `name` instead of the handler's name. While it hangs, clients wait with the reason "slow-handler".
     * @template T
     * @param {string} name such as "match.move". Use a name from your code, never a client's text
     * @param {() => T} action if it returns a promise, it counts as running until that settles
     * @param {(result: Awaited<T>) => boolean} [isRefusal] selects results that count as neither success nor failure, like a thrown CloseError
     * @returns {T}
     */
    track<T>(name: string, action: () => T, isRefusal?: (result: Awaited<T>) => boolean): T;
    /**
     * Runs a synchronous function for a session, such as a player's queued input in a tick, and returns its result. If it blocks the backend
     * beyond `functionTimeout`, the cluster locks the session's user out of the room, instead of quarantining the room. Its time
     * counts toward the user's CPU share. While the user is far beyond that, the function is skipped.
     * @template T @param {Session} session @param {() => T} action
     * @returns {T | undefined} undefined if it was skipped
     */
    runFor<T>(session: Session, action: () => T): T | undefined;
    /**
     * Starts work that runs outside the room's handlers, and returns its result. If the work blocks the backend beyond `functionTimeout`, it
     * is reported under `name`, and a retry with the same ID throws an error named "BlockingError" instead of running. Other code that
     * blocks outside a handler can get its room quarantined.
     * @template T
     * @param {string} name as for `track`
     * @param {string} id identifies the work within the room, on every backend
     * @param {() => T} work
     * @returns {T}
     */
    work<T>(name: string, id: string, work: () => T): T;
    /** Removes the room from this backend once the current handler has finished. Without the option `store`, save the room's data first. */
    release(): void;
    /**
     * Removes the room's content and its alarm from the store once the current handler has finished, closes its sessions with code 4000,
     * and releases it. The response to a request follows the deletion. The name can be used again, and starts empty. Unsent posts still leave.
     * It throws if the room has left this backend.
     */
    delete(): void;
}
/**
 * One client's membership of a room.
 * @template [SessionData=any]
 */
export declare class Session<SessionData = any> {
    #private;
    /** The user's ID from the token. */
    user: string;
    info: Info;
    /** The application's state for the session. `join` must set it. @type {SessionData} */
    data: SessionData;
    /** The user's display name from the token. */
    name: string;
    /**
     * Whether the client asked for the room by its ID instead of a name. Anyone can compute the ID of a name, and without a store
     * `room.name` may then be the ID. A short name of lowercase letters and digits, such as "lobby", is itself an ID.
     */
    joinedByID: boolean;
    /** The upgrade request of a plain WebSocket at /room/ or on the app's own host, with its URL and headers. @type {Request | undefined} */
    request: Request | undefined;
    /** @param {SessionState} state @param {string} user @param {Info} info */
    constructor(state: SessionState, user: string, info: Info);
    /** Whether the client has a connection. It is true from `join` or `reconnect` until `disconnect` or `leave`. */
    get connected(): boolean;
    /** The current round-trip time to the client's node in milliseconds. It is `info.rtt` until the node has measured it. */
    get rtt(): number;
    /**
     * Sends a copy of `data` to the client. It throws if the message is too large or the room's send buffer is full.
     * @param {Data} data
     * @param {{ unreliable?: boolean }} [options] an unreliable message is dropped under congestion, and has at most 32 KiB
     * @returns {boolean} false if the message was dropped. A reliable message is dropped only after the session has ended
     */
    send(data: Data, options?: {
        unreliable?: boolean;
    }): boolean;
    /**
     * Omits the client's last message number from the room's commits until its next message. A stored room otherwise keeps that number, to
     * detect a resend. Call it only when the client reports that its `buffered` was 0 after the last message that the room has handled.
     * It has no effect within 10 minutes of a reconnect, because the previous connection may still deliver a duplicate.
     */
    markAcknowledged(): void;
    /** Disconnects the client after the messages sent so far. See `CloseError` for the codes. */
    close(code?: number, reason?: string): void;
}
