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
/** A backend's sets of handlers. It never changes. */
export declare class Kinds {
    #private;
    /** @type {Map<string, Handlers>} */
    declared: Map<string, Handlers>;
    /** The handlers for rooms that select no declared kind, or undefined if such rooms are refused. @type {Handlers | undefined} */
    others: Handlers | undefined;
    /** Throws for an invalid declaration. @param {Handlers} handlers the argument of `serve` */
    constructor(handlers: Handlers);
    /** Returns the declared kind that a room's name selects, or "". @param {string} roomName */
    selectedBy(roomName: string): string;
    /** Whether every room can be saved. */
    get savesRooms(): boolean;
    /** Whether any room takes requests, or the posts that travel in them. */
    get takesRequests(): boolean;
    /**
     * Reports whether a set has a handler. A class that is older than a handler may have an unrelated method of that name, such as `post`.
     * Outside the declared kinds, an opt-in handler therefore counts only as an own property.
     * @param {Handlers} set @param {string} name
     */
    has(set: Handlers, name: string): boolean;
    /** Throws unless every room can be saved. */
    requireSave(): void;
}
/** The kind of one room. It is selected once, after the store's open and before the first handler. */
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
    /** Whether the backend declares kinds, but this room has none and runs with the top-level handlers. */
    get isBesideKinds(): boolean;
    noteCaller(): void;
    /** Whether `select` must wait for `awaitCaller`. A move loads a room by its ID, and only a store would have the name. */
    get lacksName(): boolean;
    awaitCaller(): Promise<void>;
    /** Selects the kind, and returns the call of its first handler. It throws a CloseError if the room must be refused. @param {Creation} [creation] */
    select(creation?: Creation): () => unknown;
}
