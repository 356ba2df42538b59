import type { Room } from "./api.js";
import type { Handlers, Options } from "./backend.js";
import type { Journal } from "./kit-journal.js";
import type { Bucket } from "./store.js";
export type Actions = Map<string, (room: Room) => Promise<void>>;
/** @import { Room, Session } from "./api.js" */
/** @import { Backend, Handlers, Options } from "./backend.js" */
/** @import { Journal } from "./kit-journal.js" */
/** @import { Bucket } from "./store.js" */
/** @typedef {Map<string, (room: Room) => Promise<void>>} Actions functions that run in a room when a request names them */
export declare const ACTION_HEADER = "x-test-action";
/** @returns {Bucket} */
export declare function memoryBucket(): Bucket;
/** One life of a test's backend, from its start to its crash. */
export declare class TestBackend {
    #private;
    /** @param {Handlers} handlers @param {{ port: number, journal: Journal, actions: Actions, onAlarm: (room: Room) => void }} test */
    constructor(handlers: Handlers, { port, journal, actions, onAlarm }: {
        port: number;
        journal: Journal;
        actions: Actions;
        onAlarm: (room: Room) => void;
    });
    get connectedUsers(): string[];
    /** @param {Omit<Options, "nodes">} options */
    start(options: Omit<Options, "nodes">): Promise<void>;
    /**
     * Waits until the node has all that the finished handlers have sent. It would otherwise blame them for repeated crashes, and refuse
     * their players. The first read may be older than this call.
     */
    flush(): Promise<void>;
    /** Cuts the backend off from its node, its store and its handlers. */
    crash(): void;
    /** Crashes the backend, and lets `release` stop the timers that the end of a process would have stopped. */
    dispose(): Promise<void>;
}
