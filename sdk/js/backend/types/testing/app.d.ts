import { TestBackend } from "./backend.js";
import { Journal } from "./journal.js";
import { Player, Roster } from "./player.js";
import { PostWatch } from "./posts.js";
import type { Room } from "../api.js";
import type { Handlers, Options } from "../backend.js";
import type { Actions } from "./backend.js";
import type { Ports } from "./node.js";
export type Access = {
    url: string;
    secret: string;
};
export type User = string | {
    user: string;
    name?: string;
    data?: unknown;
};
export type TestContext = {
    after(hook: () => Promise<void>): void;
    diagnostic?(message: string): void;
    passed?: boolean;
} | {
    onTestFinished(hook: () => Promise<void>): void;
    onTestFailed(hook: () => void): void;
};
export type KitOptions = {
    /**
     * the form in which players return messages, "text" by default
     */
    messages?: "text" | "json" | "bytes";
    /**
     * the milliseconds after which each wait fails, 3,000 by default
     */
    timeout?: number;
    /**
     * whether the test goes on after an exception in a handler
     */
    allowFailures?: boolean;
    /**
     * whether the functions of `room.every` run only in `app.tick`
     */
    manualTicks?: boolean;
};
export type TestOptions = KitOptions & Partial<Options>;
/** @typedef {{ url: string, secret: string }} Access */
/** A user's ID, which is also the name, or the claims of the user's token. @typedef {string | { user: string, name?: string, data?: unknown }} User */
/**
 * What the kit needs of a test's context in node:test, or else in Vitest.
 * @typedef {{ after(hook: () => Promise<void>): void, diagnostic?(message: string): void, passed?: boolean }
 *   | { onTestFinished(hook: () => Promise<void>): void, onTestFailed(hook: () => void): void }} TestContext
 */
/**
 * @typedef {object} KitOptions
 * @property {"text" | "json" | "bytes"} [messages] the form in which players return messages, "text" by default
 * @property {number} [timeout] the milliseconds after which each wait fails, 3,000 by default
 * @property {boolean} [allowFailures] whether the test goes on after an exception in a handler
 * @property {boolean} [manualTicks] whether the functions of `room.every` run only in `app.tick`
 */
/**
 * The options of `startApp`: the kit's own, and those of `serve`. The kit replaces the options of `serve` that lead to a node.
 * @typedef {KitOptions & Partial<Options>} TestOptions
 */
/**
 * Runs handlers as the backend of a new app on a real node, until the test ends, and resolves with the TestApp once the backend is ready.
 * If there is a handler `save`, the default store is in memory. It rejects if fake timers are on, or the backend is not ready in time.
 * @template [RoomData=any]
 * @param {TestContext} t the argument of the test's function
 * @param {Handlers<RoomData> | ((access: Access) => Handlers<RoomData>)} handlers a function is called again after each crash
 * @param {TestOptions} [options]
 * @returns {Promise<TestApp<RoomData>>}
 */
export declare function startApp<RoomData = any>(t: TestContext, handlers: Handlers<RoomData> | ((access: Access) => Handlers<RoomData>), options?: TestOptions): Promise<TestApp<RoomData>>;
/** The state of one test: its app's secret, store and players, and its backends, which it starts, crashes and closes. */
export declare class Stage {
    #private;
    ports: Ports;
    journal: Journal;
    manualTicks: boolean;
    /** @type {Access} */
    access: Access;
    roster: Roster;
    /** @type {Actions} */
    actions: Actions;
    /** A list that gets a room appended each time that its handler `alarm` ends. @type {Room[]} */
    alarmRuns: Room[];
    posts: PostWatch;
    /** @param {Ports} ports @param {Journal} journal @param {Handlers | ((access: Access) => Handlers)} handlers @param {TestOptions} options */
    constructor(ports: Ports, journal: Journal, handlers: Handlers | ((access: Access) => Handlers), { manualTicks, ...options }: TestOptions);
    get backend(): TestBackend;
    checkOpen(): void;
    startBackend(): Promise<void>;
    crashBackend(): Promise<void>;
    close(): Promise<void>;
}
/**
 * An app with one backend, as returned by `startApp`.
 * @template [RoomData=any]
 */
export declare class TestApp<RoomData = any> {
    #private;
    /** The node's URL and the app's secret, for `fetchRoom` and `issueToken`. */
    access: Access;
    /** The exceptions of the handlers so far, except those after which the handler `error` has let the room go on. */
    failures: import("./journal.js").HandlerFailure[];
    /** @param {Stage} stage @param {import("./player.js").Format} format */
    constructor(stage: Stage, format: import("./player.js").Format);
    /** The posts that the app's rooms have committed so far, oldest first. Call `awaitPosts` first, to include all that were made. */
    get posts(): {
        target: string;
        data: Buffer;
        region: string;
    }[];
    /**
     * Connects a player to a room, waits for the handler `join`, and returns the Player. A refusal rejects with a CloseError.
     * @param {string} room @param {User} user
     * @param {{ region?: string, version?: string }} [options] `region` becomes the `session.info.region`, as if the player's node were there.
     *   The default is "local". `version` becomes the `session.info.version`
     */
    join(room: string, user: User, options?: {
        region?: string;
        version?: string;
    }): Promise<Player>;
    /** Creates a room as a user, and returns its ID. @param {User} user @param {RequestInit["body"]} [data] for the handler `create` @returns {Promise<string>} */
    create(user: User, data?: RequestInit["body"]): Promise<string>;
    /**
     * Sends an HTTP request to a room, as `user` if that is given, and returns the response. It follows no redirect. Without `user`, the
     * handler sees `caller.server`.
     * @param {string} room @param {string} [path] @param {RequestInit & { user?: User }} [init] as for `fetch`
     */
    request(room: string, path?: string, { user, ...init }?: RequestInit & {
        user?: User;
    }): Promise<Response>;
    /**
     * Runs a function between two handlers of a room, which is loaded if necessary. It commits the room, and returns the function's result.
     * If the function throws, the call rejects with that exception, and the room goes on.
     * @template T @param {string} room @param {(room: Room<RoomData>) => T} action @returns {Promise<Awaited<T>>}
     */
    do<T>(room: string, action: (room: Room<RoomData>) => T): Promise<Awaited<T>>;
    /**
     * Makes a room's alarm due, and waits for the handler `alarm` and its commit. The clock does not move. It rejects if no alarm is set.
     * @param {string} room
     */
    fireAlarm(room: string): Promise<void>;
    /**
     * Runs ticks of a room's fastest `room.every`, and its slower ones when they are due. Each gets exactly its interval as `elapsed`. It
     * needs the option `manualTicks`. The players' earlier messages are handled first, and it waits for the ticks' messages and their commit.
     * @param {string} room @param {number} [count]
     * @returns {Promise<number>} the number of ticks, which is below `count` if the room has stopped its loops or left the backend
     */
    tick(room: string, count?: number): Promise<number>;
    /**
     * Dry-runs a copy of a stored room as a rollout does, and returns the tracked functions or else the handlers that have failed. It rejects
     * if the store lacks the room, or if the room is loaded and has no handler `dryRun`.
     * @param {string} room
     */
    dryRun(room: string): Promise<string[]>;
    /**
     * Waits until each post of the app's rooms has been handled or given up, and that is committed. This includes the posts of resting and
     * deleted rooms, and those that the handlers make meanwhile. It rejects after the option `timeout`.
     */
    awaitPosts(): Promise<void>;
    /**
     * Ends the backend without a save or a goodbye, so that uncommitted changes are lost, and starts another. It waits until the connected
     * players have joined again.
     */
    crash(): Promise<void>;
}
