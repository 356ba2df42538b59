import { createRoom } from "./api.js";
import { Message, RoomError } from "./events.js";
import { login, logout, userOf } from "./remember.js";
export type App = import("./api.js").App;
export type Frame = import("./codec.js").Frame;
export type Events = import("./events.js").Events;
export type Reconnect = import("./events.js").Reconnect;
export type Status = import("./events.js").Status;
export type WaitReason = import("./events.js").WaitReason;
export type Why = import("./events.js").Why;
export type Guest = import("./remember.js").Guest;
export type Pipe = import("./transport.js").Pipe;
/** @typedef {import("./api.js").App} App */
/** @typedef {import("./codec.js").Frame} Frame */
/** @typedef {import("./events.js").Events} Events */
/** @typedef {import("./events.js").Reconnect} Reconnect */
/** @typedef {import("./events.js").Status} Status */
/** @typedef {import("./events.js").WaitReason} WaitReason */
/** @typedef {import("./events.js").Why} Why */
/** @typedef {import("./remember.js").Guest} Guest */
/** @typedef {import("./transport.js").Pipe} Pipe */
export { createRoom, login, logout, Message, RoomError, userOf };
export type RoomOptions = {
    /**
     * the name or the id of the room, 1 to 64 bytes
     */
    room: string;
    /**
     * a token, or a function that returns one. It is
     * called before each connect; `renew` is true if the node has rejected the last token, or the token is about to expire. It throws
     * to be called again, and returns "" if the user is logged out, which closes the room. If it returns another user's token, the
     * unacknowledged messages are reported as `lost`. If omitted, the client logs in anonymously or with `nickname`
     */
    token?: string | ((renew: boolean) => string | Promise<string>);
    nickname?: string;
    /**
     * without `token`: stay the same user after a reload, in all tabs if true, or only in this one
     */
    remember?: boolean | "tab";
    /**
     * use WebTransport if possible, so that `send` can send unreliable messages
     */
    unreliable?: boolean;
    /**
     * never leave a working node for a nearer one
     */
    stayAtNode?: boolean;
    /**
     * the maximum bytes of unacknowledged messages; 4 MiB by default
     */
    keep?: number;
    /**
     * the version of your program, for the backend
     */
    version?: string;
    /**
     * the version that the room's backend must have
     */
    backendVersion?: string;
    /**
     * the room's home, if this join opens the room and it has no named home yet
     */
    region?: string;
    /**
     * for WebTransport in development: the SHA-256 of the node's certificate in base64
     */
    certificateHash?: string;
    /**
     * a WebSocket constructor, for runtimes without one
     */
    WebSocket?: any;
};
/**
 * Connects to a room, and reconnects whenever the connection breaks.
 * @param {App & RoomOptions} options
 */
export declare const connect: (options: App & RoomOptions) => Room;
/** A client's session in a room. Create one with `connect`. */
export declare class Room {
    #private;
    /** @type {Status} */
    status: Status;
    /** Why the room handles no messages, or undefined while it runs. `status` stays "connected". @type {WaitReason | undefined} */
    waiting: WaitReason | undefined;
    /** The node that the client is connected to. */
    node: string;
    /** "websocket" or "webtransport" */
    transport: string;
    /** The id of the room. */
    id: string;
    /** The player's user ID, once the client has a token. */
    user: string;
    /** The bytes sent that the backend has not acknowledged. */
    buffered: number;
    /** Resolves when the client has joined the room. Rejects with a RoomError if it cannot. @type {Promise<void>} */
    ready: Promise<void>;
    /** @param {App & RoomOptions} options */
    constructor(options: App & RoomOptions);
    /** The latest round-trip time to the node in milliseconds. It starts as the join time, and is NaN while disconnected. */
    get rtt(): number;
    /** Keeps Vue from wrapping the room in a proxy, through which private fields are inaccessible. */
    get [Symbol.toStringTag](): string;
    /**
     * Calls `listener` at each event until the returned function is called.
     * @template {keyof Events} E @param {E} event @param {Events[E]} listener
     * @returns {() => void}
     */
    on<E extends keyof Events>(event: E, listener: Events[E]): () => void;
    /**
     * Calls `listener` immediately and whenever `status` or `waiting` changes, which makes the room a Svelte store.
     * @param {(room: Room) => void} listener
     * @returns {() => void}
     */
    subscribe(listener: (room: Room) => void): () => void;
    /**
     * Sends a message and returns its sequence number. Messages are queued while the client is disconnected. Throws if the queue is
     * full, or the room is closed.
     *
     * An unreliable message is dropped if it cannot be sent immediately. Messages over 1,000 bytes are always sent reliably.
     * @param {string | ArrayBufferView} data @param {{ unreliable?: boolean }} [how]
     */
    send(data: string | ArrayBufferView, how?: {
        unreliable?: boolean;
    }): number;
    /** Waits up to 5 s for the backend to handle all messages, then leaves the room. It reports the others as `lost`. */
    close(): Promise<void>;
    /** Yields incoming messages until the room is closed. If over 16 MiB are unread, it drops the oldest and emits `gap`. */
    [Symbol.asyncIterator](): AsyncGenerator<Message, void, unknown>;
}
