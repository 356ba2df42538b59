import { Alarm } from "./alarm.js";
import { Presence } from "./presence.js";
import { Publisher } from "../views/publisher.js";
import { Seating } from "../matching/seating.js";
import { Simulation } from "../realtime/simulation.js";
import { Audience } from "../spectating/audience.js";
import { RoomRecord } from "../storage/record.js";
import { TaskRunner } from "../tasks/runner.js";
import type { Room } from "@trunkline/backend";
import type { Outcome } from "../../shared/protocol.js";
import type { Instance, Kind } from "./kind.js";
import type { Change } from "../views/publisher.js";
import type { User, Viewer } from "../views/views.js";
import type { Reporter } from "./reporter.js";
import type { Caller, Invocation, Snapshot, RoomContext } from "./run.js";
export type Action = {
    action: () => unknown;
    /**
     * replaces the room's list if the function succeeds
     */
    online?: readonly string[];
    /**
     * whether the caller gets the result
     */
    returns?: boolean;
    /**
     * whether the input is known to name no built-in, which allows a cheaper check
     */
    hasSafeInput?: boolean;
    /**
     * whether nobody could receive a refusal. One that is thrown, as by `ask`, then counts as an exception
     */
    lacksCaller?: boolean;
    /**
     * whether the change can wait for a real-time room's next checkpoint
     */
    isCheckpointed?: boolean;
    /**
     * what a read-only function sees instead of the current room
     */
    snapshot?: Snapshot;
};
export type Step = Invocation & Action;
export type Settings = {
    rejoinWait: number;
    functionTimeout?: number;
    maxMessage?: number;
    dryRun: readonly ("join" | "tick")[];
    inspect: boolean;
    reporter: Reporter;
    log: {
        warn: (line: string) => void;
    };
};
/** Reports whether a room is a copy that a rollout tests. @param {Room} room */
export declare const isCopy: (room: Room) => boolean;
/** One loaded room. It runs each function of the room's class, and applies its changes together or not at all. */
export declare class Host {
    #private;
    kind: Kind;
    room: Room<any, any>;
    settings: Settings;
    /** Whether the room was stored or has run a function, unlike one that was only read or was loaded for a misspelled name. */
    isUsed: boolean;
    isCopy: boolean;
    /** @type {RoomContext} */
    context: RoomContext;
    /** @type {Instance} */
    instance: Instance;
    record: RoomRecord;
    rateLimits: import("../calls/rate-limits.js").RateLimits;
    /** When the room was loaded, if it may have replaced a deleted room then. */
    replacedAt: number;
    /** @type {Alarm} */
    alarm: Alarm;
    /** @type {Presence} */
    presence: Presence;
    /** @type {TaskRunner} */
    tasks: TaskRunner;
    /** @type {Simulation | undefined} */
    simulation: Simulation | undefined;
    /** @type {Seating | undefined} */
    seating: Seating | undefined;
    /** @type {Audience | undefined} */
    audience: Audience | undefined;
    publisher: Publisher;
    /** Set when a function reads a value that a copy has to make up, such as `this.sessions`. Only a dry run resets and reads it. */
    hasReadPlaceholder: boolean;
    /** Counts the functions that have had any effect. */
    effects: number;
    /**
     * Creates a room's object and its parts from the saved content. It throws if the room cannot be loaded.
     * @param {Kind} kind @param {Room} room @param {string} id @param {Settings} settings
     */
    constructor(kind: Kind, room: Room, id: string, settings: Settings);
    /** @returns {Snapshot} */
    get snapshot(): Snapshot;
    /**
     * Runs a function of the room's class, applies its changes, and returns its result. A refusal is returned and an exception is thrown,
     * and both leave the room unchanged.
     * @param {Step} step
     * @returns {Promise<Outcome>}
     */
    run(step: Step): Promise<Outcome>;
    /**
     * Runs a function like `run`, but refuses it if the room is deleted or missing. A `create` that succeeds makes a missing room present
     * instead, and is refused if the room exists.
     * @param {Step} step
     * @returns {Promise<Outcome>}
     */
    runIfPresent(step: Step): Promise<Outcome>;
    /** Publishes the room's current state to its pages. @param {Omit<Change, "snapshot">} [extra] */
    publish(extra?: Omit<Change, "snapshot">): void;
    /**
     * Reports an error by throwing it inside `room.do`, where the SDK catches it, so that the log, a rollout and the test kit learn of it.
     * @param {unknown} error
     * @param {string} [source] the function to blame, such as "match.join", for an error that no function has thrown
     */
    report(error: unknown, source?: string): void;
    /** Lets the room's object free its resources. It never rejects, so that it cannot hide the error of a failed load. */
    unload(): Promise<void>;
    /** Computes a user's view and discards it. @param {Snapshot} snapshot @param {Caller} viewer */
    tryView(snapshot: Snapshot, viewer: Caller): void;
    /** @param {Snapshot} snapshot @returns {Viewer} */
    spectatorViewer(snapshot: Snapshot): Viewer;
    /** Runs the class's check of a spectator, and returns the code of its refusal, if any. @param {Snapshot} snapshot @param {User} user */
    checkSpectator(snapshot: Snapshot, user: User): any;
    /** Runs a round of views, and reports its exception. @param {() => void} showAll */
    watchViews(showAll: () => void): void;
}
