export type TaskContext = {
    /**
     * is unique, and the same in every attempt. Use it as an idempotency key for other services
     */
    id: string;
    /**
     * counts from 1, and includes attempts that a crash or a deploy has interrupted
     */
    attempt: number;
    /**
     * aborts when the task is cancelled or times out, and when the room leaves this backend
     */
    signal: AbortSignal;
};
export type TaskFailure = {
    /**
     * of the last exception. It may have details that players should not see
     */
    message: string;
    /**
     * of the refusal, if the work has refused
     */
    code?: string;
};
export type TaskDefinition<Input, Result> = {
    /**
     * runs at least once, outside the room's queue. It can read the state as
     * of its start, and send events. An exception is retried, and a refusal is not
     */
    work: (input: Input, context: TaskContext) => Result;
    /**
     * applies the result, exactly once
     */
    done?: (result: Exclude<Awaited<Result>, import("../shared/errors.js").Refusal>, input: Input) => void;
    /**
     * runs instead of `done` if the work has failed permanently
     */
    failed?: (failure: TaskFailure, input: Input) => void;
    /**
     * how often the work may fail, 8 by default
     */
    attempts?: number;
    /**
     * the milliseconds after which an attempt fails, 10 minutes by default
     */
    timeout?: number;
};
export type TaskOutcome = {
    value?: unknown;
    failure?: TaskFailure;
};
export type SavedTask = {
    id: string;
    /**
     * of the class's field
     */
    name: string;
    key?: string;
    input?: unknown;
    /**
     * the Unix time in ms for which the task waits. Without it, the task is due or running
     */
    at?: number;
    /**
     * the attempts that have begun
     */
    runs?: number;
    /**
     * the attempts that have failed
     */
    failures?: number;
    /**
     * the attempts that a later load has found unfinished
     */
    interruptions?: number;
    /**
     * of work that has ended, if the room could not apply it yet
     */
    outcome?: TaskOutcome;
    /**
     * how often the release has lacked the task, or thrown in `done` or `failed`
     */
    blocked?: number;
    /**
     * the last exception's message
     */
    error?: string;
};
export type CheckedDefinition = Partial<TaskDefinition<any, any>> & {
    attempts: number;
    timeout: number;
};
/** Returns undefined for anything but a task. @param {any} member */
export declare const definitionOf: (member: any) => CheckedDefinition | undefined;
/**
 * A kind of background job or durable timer that a room can start, as `task` returns it.
 * @template Input
 */
export declare class Task<Input> {
    /** @param {Partial<TaskDefinition<any, any>>} definition */
    constructor(definition: Partial<TaskDefinition<any, any>>);
    /**
     * Starts the task together with the running function's changes. Its work begins after their commit. It throws if the room already has
     * 1,000 pending tasks.
     * @param {Input} input must fit into JSON
     * @param {{ delay?: number, key?: string }} [options] `delay` is in milliseconds. A pending task of this kind with the same `key` is cancelled
     * @returns {string} the key for `cancel`, which is the task's ID unless you have passed one
     */
    start(input: Input, options?: {
        delay?: number;
        key?: string;
    }): string;
    /**
     * Cancels a pending task together with the running function's changes. Its signal aborts, and neither `done` nor `failed` runs.
     * @param {string | null | undefined} key as returned by `start`
     * @returns {boolean} whether there was such a task
     */
    cancel(key: string | null | undefined): boolean;
}
/** @param {readonly SavedTask[]} tasks */
export declare function checkInputs(tasks: readonly SavedTask[]): void;
export declare function task<Input = void, Result = void>(definition: TaskDefinition<Input, Result>): Task<Input>;
export declare function task<Input = void>(definition: {
    done: (input: Input) => void;
}): Task<Input>;
