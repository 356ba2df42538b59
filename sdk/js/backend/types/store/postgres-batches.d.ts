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
     * Runs a bucket call in a batch with others, and returns the `values` of its Answer. A create of more than MAX_SHARED_FILE gets a
     * statement of its own, and a read whose file is too large for the batch is repeated in one.
     * @param {Call} call
     */
    run(call: Call): Promise<Buffer[]>;
}
