import type { Failure } from "../room/failures.js";
export type HandlerFailure = {
    handler: Failure["handler"] | "release";
    room: string;
    error: unknown;
};
/** Returns a text in quotes, on one line, with control characters escaped, and cut after SHOWN_CHARACTERS. @param {string} text */
export declare const quote: (text: string) => string;
/** Keeps one test's transcript and its handlers' failures, and lets the test wait for a condition with a timeout. */
export declare class Journal {
    #private;
    /** @type {HandlerFailure[]} */
    failures: HandlerFailure[];
    /** @param {number} timeout @param {boolean} allowFailures */
    constructor(timeout: number, allowFailures: boolean);
    /** Adds a section to the transcript. It returns a function that adds a timed line to it and calls `changed`. @param {string} title */
    section(title: string): (/** @type {string} */ line: string) => void;
    /** Adds a line to the backend's section. @param {unknown[]} parts as for console.log */
    log(...parts: unknown[]): void;
    /**
     * Adds a handler's exception to `failures` and the transcript. Unless `allowFailures` is set, the first one fails all waits and the test.
     * @param {HandlerFailure} failure
     */
    handlerFailed(failure: HandlerFailure): void;
    throwIfFailed(): void;
    /** Checks the conditions of all pending waits again. Call it after any change that a wait may depend on. */
    changed(): void;
    /**
     * Resolves when a condition is true. It rejects after the timeout, or as soon as a handler has failed or fake timers have
     * stopped the backend.
     * @param {string} what completes "waiting for" @param {() => unknown} condition
     */
    until(what: string, condition: () => unknown): Promise<void>;
    /**
     * Waits for a promise, and returns its result. Like `until`, it rejects at the timeout, or if a handler fails.
     * @template T @param {string} what @param {Promise<T>} work
     */
    result<T>(what: string, work: Promise<T>): Promise<T>;
    /** Returns the last SHOWN_LINES lines of what the backend has logged, and of what each player has sent and received, as one text. */
    transcript(): string;
}
