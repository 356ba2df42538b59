import { Markers } from "./markers.js";
import { PlayerRegions } from "./regions.js";
import { ClientSession } from "./session.js";
import type { CloseError } from "../checks.js";
import type { Journal } from "./journal.js";
import type { Address } from "./session.js";
export type Format = keyof typeof DECODERS;
export type PlayerEvents = {
    message: (message: Buffer) => void;
    /**
     * messages from the backend may be missing
     */
    gap: () => void;
    /**
     * the backend has given up a message of the player
     */
    lost: () => void;
    /**
     * the session has ended
     */
    close: (end: CloseError) => void;
};
/** @import { CloseError, Data } from "../checks.js" */
/** @import { Journal } from "./journal.js" */
/** @import { Address } from "./session.js" */
/** @typedef {keyof typeof DECODERS} Format */
/**
 * @typedef {object} PlayerEvents
 * @property {(message: Buffer) => void} message
 * @property {() => void} gap messages from the backend may be missing
 * @property {() => void} lost the backend has given up a message of the player
 * @property {(end: CloseError) => void} close the session has ended
 */
export declare const DECODERS: {
    text: (/** @type {Buffer} */ data: Buffer) => string;
    json: (/** @type {Buffer} */ data: Buffer) => any;
    bytes: (/** @type {Buffer} */ data: Buffer) => Buffer;
};
/** The players of one test. It knows when the backend has caught up with their connections. */
export declare class Roster {
    #private;
    markers: Markers;
    regions: PlayerRegions;
    /** @param {() => string[]} connectedUsers returns the user of each session that the handlers know to be connected */
    constructor(connectedUsers: () => string[]);
    /** @param {string} user @param {ClientSession} session */
    add(user: string, session: ClientSession): void;
    /**
     * Reports whether the handlers have seen each join, drop and leave of the user `only`, or else of all players: no player is connecting,
     * and the handlers count as many connected sessions for each user as the test does.
     * @param {string} [only]
     */
    isSettled(only?: string): boolean;
    /** @param {string} user */
    has(user: string): boolean;
    /** Whether each connected player has received the latest marker, the kit's own message that follows all earlier messages. */
    get hasMarker(): boolean;
    flush(): void;
    get isFlushed(): boolean;
    dropAll(): void;
}
/**
 * A user's client in one room, as returned by `join`. It reconnects only when the test says so. Each of its waits rejects after the option
 * `timeout`.
 */
export declare class Player {
    #private;
    /** The user's ID. */
    user: string;
    /** @param {string} user @param {Address} address @param {{ journal: Journal, roster: Roster, format: Format }} test */
    constructor(user: string, address: Address, { journal, roster, format }: {
        journal: Journal;
        roster: Roster;
        format: Format;
    });
    /** All messages that the player has received, including those that `next` has returned or skipped. @returns {any[]} */
    get received(): any[];
    /**
     * Calls a listener at each later event, so that a test can run a client's own logic on this player.
     * @template {keyof PlayerEvents} Name @param {Name} event @param {PlayerEvents[Name]} listener
     */
    on<Name extends keyof PlayerEvents>(event: Name, listener: PlayerEvents[Name]): void;
    /**
     * Waits for the next unread message, and returns it. With `match`, it skips messages until one matches. It rejects if the session ends
     * first, or after the option `timeout`.
     * @param {string | RegExp | object | ((message: any) => unknown)} [match] a function, a pattern for the text, or an equal message
     * @returns {Promise<any>}
     */
    next(match?: string | RegExp | object | ((message: any) => unknown)): Promise<any>;
    /**
     * Sends a message, and waits until the backend has handled and committed it, has given it up, or has closed the session. It rejects if
     * the player is dropped or already closed.
     * @param {unknown} message
     */
    send(message: unknown): Promise<void>;
    /**
     * Sends a message without waiting. A dropped player keeps a reliable one until it reconnects, and discards an unreliable one.
     * @param {unknown} message @param {{ unreliable?: boolean }} [options]
     */
    post(message: unknown, options?: {
        unreliable?: boolean;
    }): void;
    /** Breaks the connection without a goodbye, and waits for the handler `disconnect`. */
    drop(): Promise<void>;
    /** Connects again, and waits for the handler `reconnect`, or for `join` if the session has ended. A refusal rejects with a CloseError. */
    reconnect(): Promise<void>;
    /** Leaves the room, and waits for the handler `leave`. */
    leave(): Promise<void>;
    /** Waits until the session is closed and `leave` has run, and returns the code and the reason. @returns {Promise<CloseError>} */
    closed(): Promise<CloseError>;
}
