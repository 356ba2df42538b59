/// <reference types="node" preserve="true" />
import { Room, Session } from "./api.js";
import { CloseError } from "./checks.js";
export { CloseError, Room, Session };
export { directoryBucket } from "./store/buckets.js";
export { fetchRoom } from "./requests/fetch.js";
export { listRooms, readRoom } from "./store/inspect.js";
export { postgresBucket } from "./store/postgres.js";
export { openPostgresPool } from "./store/postgres-pool.js";
export { Rope } from "./store/rope.js";
export { s3Bucket } from "./store/s3.js";
export { FencedError, openStore } from "./store/store.js";
export { issueToken } from "./token.js";
export type Log = Pick<Console, "info" | "warn" | "error">;
export type Data = import("./checks.js").Data;
export type AppAccess = import("./requests/fetch.js").AppAccess;
export type FetchOptions = import("./requests/room-fetch.js").FetchOptions;
export type UserToken = import("./token.js").UserToken;
export type PostgresOptions = import("./store/postgres.js").PostgresOptions;
export type PostgresPool = import("./store/postgres.js").PostgresPool;
export type S3Options = import("./store/s3.js").S3Options;
export type Bucket = import("./store/store.js").Bucket;
export type ReadOnlyBucket = import("./store/store.js").ReadOnlyBucket;
export type State = import("./store/store.js").State;
export type Writer = import("./store/store.js").Writer;
export type RoomSnapshot = import("./store/inspect.js").RoomSnapshot;
export type Caller = import("./requests/requests.js").Caller;
export type Failure<SessionData = any> = import("./room/failures.js").Failure<SessionData>;
export type Recovery = "continue" | "reload" | void;
export type AlarmInfo = {
    retries: number;
};
export type PostInfo = {
    from: string;
    kind?: string;
};
export type PostFailure = import("./posts/failures.js").PostFailure;
export type Options = {
    /**
     * tunnel addresses as "host:port". The backend tries them in turn. A URL such as
     * "wss://edge.example.com" uses the client port instead, through the proxy in HTTPS_PROXY unless NO_PROXY excludes the host
     */
    nodes: string | string[];
    /**
     * whether to dial only `nodes`. By default, the backend also tries the nodes that its node announces
     */
    fixedNodes?: boolean;
    /**
     * other nodes, which replace the announced ones. Once attached, the backend uses
     * them while `nodes` fail, and then returns. Each address is the "ip:port" of a client port, where TLS verifies the name in `url`
     */
    fallback?: {
        url: string;
        addresses: string[];
    };
    /**
     * whether to stay at a far node. By default, the backend moves to the nearest one once that has been
     * ready for a while and no request or stream is open
     */
    stayAtNode?: boolean;
    /**
     * the app's secret. Surrounding white space and a byte order mark are ignored, as on the command line
     */
    secret: string;
    /**
     * whether white space and a byte order mark belong to the secret
     */
    exactSecret?: boolean;
    /**
     * whether to connect to "host:port" without TLS
     */
    plain?: boolean;
    /**
     * TLS options, such as `ca`
     */
    tls?: import("node:tls").ConnectionOptions;
    /**
     * the backend's unique name within its app. The default is the host name with a random suffix
     */
    name?: string;
    /**
     * the backend's region. The default is that of the nearest node that the backend has used
     */
    region?: string;
    /**
     * the version of your program, which clients can require
     */
    version?: string;
    /**
     * a soft limit on the number of sessions and of rooms, for placing new rooms
     */
    capacity?: number;
    /**
     * the login methods that the app allows, such as `{ anonymous: true, nickname: true }`. A new app allows
     * none, except under `trunkline dev`
     */
    login?: object;
    /**
     * the size limit for messages in bytes, 15 MiB by default
     */
    maxMessage?: number;
    /**
     * the milliseconds that a session has to resume after a broken connection, 10,000 by default
     */
    rejoinWait?: number;
    /**
     * the milliseconds for which the backend keeps its rooms after its tunnel breaks, if that is less than the
     * node's `--grace`. It is at least 200. While the round trip to the node exceeds half of it, the backend asks for more
     */
    grace?: number;
    /**
     * the milliseconds that HTTP requests and background tasks may take to finish when the backend closes, or when their room
     * moves or is released. Event streams are not waited for. It is 20,000 by default, and at most one hour
     */
    finishWithin?: number;
    /**
     * the bytes of unacknowledged messages that each session keeps for resending, 1 MiB by default
     */
    keep?: number;
    /**
     * the bucket for the content of the app's rooms. It requires the handler `save`.
     * With that handler, pass a bucket, or false if `save` writes to storage of your own
     */
    store?: import("./store/store.js").Bucket | false;
    /**
     * the least milliseconds between two commits of a room. Requests, alarms, moves and stops commit at once. It requires `store`
     */
    saveEvery?: number;
    /**
     * the milliseconds for which a room goes on while its commit hangs or fails: 5,000 by default, or
     * 60,000 in a real-time room or one that calls `room.every`. It requires `store`
     */
    pauseAfter?: number;
    /**
     * the milliseconds without a session or request after which a room is released. It requires `store`
     */
    releaseAfter?: number;
    /**
     * the milliseconds for which code may block the event loop, as an endless loop does. After that time,
     * but no sooner than after 5 seconds, the process ends, and the cluster does not retry that input elsewhere. It is 15,000 by default, and
     * Infinity turns it off. It does not apply under a debugger
     */
    functionTimeout?: number;
    /**
     * the logger for connection events and exceptions, `console` by default. Control characters are escaped, and
     * `%` is doubled in a message that an exception follows
     */
    log?: Log;
};
export type Handlers<R = any, S = any> = {
    /**
     * initializes a room that a user has created. The default is `load`
     */
    create?: (room: Room<R, S>, user: string, data: Buffer) => unknown;
    /**
     * initializes any other room, for example after a crash. The default is `create`
     */
    load?: (room: Room<R, S>) => unknown;
    /**
     * accepts a session, or throws a CloseError
     */
    join?: (room: Room<R, S>, session: Session<S>) => unknown;
    /**
     * runs when an accepted session ends
     */
    leave?: (room: Room<R, S>, session: Session<S>) => unknown;
    /**
     * runs when a client has lost its connection and may still resume, or has
     * not answered its node for a few seconds. It also runs, followed by `reconnect`, when a renewed token changes the name or data
     */
    disconnect?: (room: Room<R, S>, session: Session<S>) => unknown;
    /**
     * runs when the client is back after
     * `disconnect`, always with `info`. If `gap` is true, the client may have missed messages for good, and needs the room's state as in `join`
     */
    reconnect?: ((room: Room<R, S>, session: Session<S>, info?: any) => unknown) & ((room: Room<R, S>, session: Session<S>, info: {
        gap: boolean;
    }) => unknown);
    /**
     * runs once after `load`, when all users who were connected at the room's last commit have
     * joined again, and at the latest after `rejoinWait`
     */
    rejoined?: (room: Room<R, S>) => unknown;
    /**
     * handles a message, which is then acknowledged
     */
    message?: (room: Room<R, S>, session: Session<S>, message: Buffer) => unknown;
    /**
     * answers an HTTP request. The
     * response leaves after the commit, and a streamed body is read while the room continues
     */
    request?: (room: Room<R, S>, request: Request, caller: Caller) => Response | Promise<Response>;
    /**
     * runs when the time of `room.setAlarm` has come. Its changes are
     * committed once. If it throws, they are dropped, and it runs again for a day
     */
    alarm?: (room: Room<R, S>, info: AlarmInfo) => unknown;
    /**
     * handles what another room has passed to `room.post`. Its changes
     * are committed once. Throw a CloseError to refuse the post, or one with a code from 4100 to 4399 to get it again later. After any other
     * exception it runs again for a day
     */
    post?: (room: Room<R, S>, data: Buffer, info: PostInfo) => unknown;
    /**
     * runs once for each post of this room that is given up. If it throws,
     * it runs again for a day. Without it, or if it returns "keep", the post becomes a dead letter
     */
    postFailed?: (room: Room<R, S>, failure: PostFailure) => unknown;
    /**
     * returns the room's content for `store`: a string, bytes or a `Rope`. With `store: false`, it runs
     * only before a move on command, and must store the content itself. If it throws, the room does not move
     */
    save?: (room: Room<R, S>) => unknown;
    /**
     * gets what another handler, `room.do` or
     * `room.every` has thrown. For `create`, `load` and `save`, its result has no effect. It is not called for `release` or a response's body
     */
    error?: (room: Room<R, S>, error: unknown, failure: Failure<S>) => Recovery | Promise<Recovery>;
    /**
     * frees the room's resources. Another backend may already have the room
     */
    release?: (room: Room<R, S>) => unknown;
    /**
     * tests a copy of a stored room after `load`, before a rollout moves the room. Throw to
     * fail the rollout. The copy has the epoch 0n. With this handler, a copy may run while the same process has the real room
     */
    dryRun?: (room: Room<R, S>) => unknown;
    /**
     * the handlers of each kind of room, which may have their own types of data. The text before the
     * first colon of a room's name, or of a create's data, selects the kind. The handlers beside `kinds`, if any, serve all other rooms
     */
    kinds?: Record<string, Handlers>;
};
export type Given<T> = [T][T extends unknown ? 0 : never];
export declare function serve<RoomData = any, SessionData = any>(options: Options, handlers: Handlers<Given<RoomData>, Given<SessionData>>): Backend<RoomData, SessionData>;
export declare function serve(options: Options, handlers: Handlers): Backend;
/**
 * A running backend, as returned by `serve`.
 * @template [RoomData=any]
 * @template [SessionData=any]
 */
export declare class Backend<RoomData = any, SessionData = any> {
    #private;
    /** Resolves when a node has first accepted the backend, and rejects if `closed` rejects before that. @type {Promise<void>} */
    ready: Promise<void>;
    /** Resolves after `close`. It rejects if the store is unusable at the start or if a node rejects the backend permanently. */
    closed: Promise<void>;
    /** @param {Options} options @param {Handlers} handlers */
    constructor(options: Options, handlers: Handlers);
    /** The rooms on this backend. @returns {Room<RoomData, SessionData>[]} */
    get rooms(): Room<RoomData, SessionData>[];
    /**
     * Lets HTTP requests finish within `finishWithin`, while the rooms keep running. It then handles the waiting messages for up to five
     * seconds, and lets the rooms move to other backends.
     */
    close(): Promise<void>;
}
