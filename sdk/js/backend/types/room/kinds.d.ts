import type { Handlers } from "../backend.js";
import type { Handler } from "../handlers.js";
import type { RoomState } from "./room.js";
import type { Router } from "../router.js";
export type Creation = {
    user: string;
    data: Buffer;
};
/** The sender of a post retries after a refusal whose reason begins like this, because a rollout may bring the kind. */
export declare const UNKNOWN_KIND_REASON = "unknown kind of room";
/** A backend's sets of handlers: one for each declared kind of room, and possibly one for all other rooms. It never changes. */
export declare class Kinds {
    #private;
    /** @type {Map<string, Handlers>} */
    declared: Map<string, Handlers>;
    /** The handlers for rooms that select no declared kind, or undefined if such rooms are refused. @type {Handlers | undefined} */
    others: Handlers | undefined;
    /**
     * Splits the handlers into the declared kinds and those for other rooms, and throws for an invalid declaration.
     * @param {Handlers} handlers the argument of `serve`
     */
    constructor(handlers: Handlers);
    /** Returns a room's name up to any first colon if that is a declared kind, and otherwise "". @param {string} roomName */
    selectedBy(roomName: string): string;
    /** Reports whether the handlers of a stored room include `dryRun`. @param {{ id: string, name?: string, kind?: string }} room */
    hasDryRun({ id, name, kind }: {
        id: string;
        name?: string;
        kind?: string;
    }): boolean;
    /** Whether every set of handlers has the handler `save`. */
    get savesRooms(): boolean;
    /** Whether any set of handlers has the handler `request`, or the handler `post`, because posts travel in requests. */
    get takesRequests(): boolean;
    /** Throws a TypeError with advice unless every set of handlers has the handler `save`, which a backend with a store needs. */
    requireSave(): void;
    /** Throws a TypeError with advice if any set of handlers has the handler `save`, whose result a backend without a store would discard. */
    forbidSave(): void;
}
/** The kind of one room, with its handlers. It is selected once, after the store's open and before the first handler. */
export declare class RoomKind {
    #private;
    /** The kind's name, or "" for a room without a kind. */
    name: string;
    /** The kind's handlers. The object is empty until the kind is selected. @type {Handlers} */
    handlers: Handlers;
    /** @param {RoomState} room @param {Router} router */
    constructor(room: RoomState, router: Router);
    /** @param {Handler} handler */
    has(handler: Handler): boolean;
    noteCaller(): void;
    /**
     * Whether `select` must wait for a caller who brings the room's name, which selects its kind or lets it open. That happens because a move
     * loads a room by its ID.
     */
    get lacksName(): boolean;
    awaitCaller(): Promise<void>;
    /**
     * Selects the room's kind from the store, the creation's data or the room's name, and returns a function that calls its handler `create`
     * or `load`. It throws a CloseError if the room must be refused.
     * @param {Creation} [creation]
     */
    select(creation?: Creation): () => unknown;
}
