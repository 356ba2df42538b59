import { GameLoops } from "./ticks.js";
import type { Room } from "../api.js";
import type { Handlers, Options } from "../backend.js";
import type { Journal } from "./journal.js";
import type { PostWatch } from "./posts.js";
import type { Roster } from "./player.js";
import type { Bucket } from "../store/store.js";
export type Actions = Map<string, (room: Room) => Promise<void>>;
export type Test = {
    port: number;
    journal: Journal;
    roster: Roster;
    actions: Actions;
    posts: PostWatch;
    manualTicks: boolean;
    onAlarm: (room: Room) => void;
};
/** @import { Room, Session } from "../api.js" */
/** @import { Backend, Handlers, Options } from "../backend.js" */
/** @import { Journal } from "./journal.js" */
/** @import { PostWatch } from "./posts.js" */
/** @import { Roster } from "./player.js" */
/** @import { Bucket } from "../store/store.js" */
/** @typedef {Map<string, (room: Room) => Promise<void>>} Actions functions that run in a room when a request names them */
/**
 * @typedef {{ port: number, journal: Journal, roster: Roster, actions: Actions, posts: PostWatch, manualTicks: boolean,
 *   onAlarm: (room: Room) => void }} Test
 */
export declare const ACTION_HEADER = "x-test-action";
/** @returns {Bucket} */
export declare function memoryBucket(): Bucket;
/** One real backend of a test, from its start to its crash, with wrapped handlers that tell the test what has run. */
export declare class TestBackend {
    #private;
    /** Under `manualTicks`, the game loops of each room that the user's code has seen. @type {WeakMap<Room, GameLoops>} */
    loops: WeakMap<Room, GameLoops>;
    /** The rooms whose handler `release` has ended. @type {WeakSet<Room>} */
    released: WeakSet<Room>;
    /** @param {Handlers} handlers @param {Test} test */
    constructor(handlers: Handlers, { port, journal, roster, actions, posts, manualTicks, onAlarm }: Test);
    /** Whether at least one set of handlers has `save`. One suffices, so that `serve` gets a store, and its error names a kind without it. */
    get hasSave(): boolean;
    get connectedUsers(): string[];
    /** @param {Omit<Options, "nodes">} options */
    start(options: Omit<Options, "nodes">): Promise<void>;
    /**
     * Waits, within the test's timeout, until the relay has passed on all that the finished handlers have sent. The node would otherwise
     * blame those handlers for repeated crashes, and refuse their players. It waits for two reads, because the first may carry older data.
     */
    flush(): Promise<void>;
    /** Sends a new marker to each connected player, and waits up to the test's timeout until all have it, and so all earlier messages. */
    deliver(): Promise<void>;
    /** Simulates a crash: it cuts the backend off from its node, its store and its handlers, and then begins to close it. */
    crash(): void;
    /**
     * Crashes the backend, waits up to STOP_MS for it to stop, and closes its relay. It then calls the handler `release` of each lost room,
     * so that this stops the timers that the end of a process would have stopped.
     */
    dispose(): Promise<void>;
}
