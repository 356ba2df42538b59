import type { Answer, Call, CallRunner } from "./postgres-calls.js";
export type Member = Call & {
    resolve(answer: Answer): void;
    reject(error: unknown): void;
};
/**
 * Groups calls into batches, each of which is one statement that either writes or reads. A batch accepts further calls, up to its limits,
 * while it waits for a connection, so many rooms need few statements.
 */
export declare class Batches {
    #private;
    /** @param {CallRunner} runner @param {<T>(use: () => Promise<T>) => Promise<T>} inTurn calls `use` when the pool has a connection for it */
    constructor(runner: CallRunner, inTurn: <T>(use: () => Promise<T>) => Promise<T>);
    /**
     * Runs a call in a batch with other calls, and returns its values. A call whose file is too large gets a statement of its own.
     * @param {Call} call
     */
    run(call: Call): Promise<Buffer[]>;
}
