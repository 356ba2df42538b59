import type { Answer, Call, CallRunner } from "./postgres-calls.js";
export type Member = Call & {
    resolve(answer: Answer): void;
    reject(error: unknown): void;
};
/**
 * A batch is the calls that share a statement. It takes further calls while it waits for its turn at the pool, so the number of
 * statements does not grow with the number of rooms.
 */
export declare class Batches {
    #private;
    /** @param {CallRunner} runner @param {<T>(use: () => Promise<T>) => Promise<T>} inTurn calls `use` when the pool has a connection for it */
    constructor(runner: CallRunner, inTurn: <T>(use: () => Promise<T>) => Promise<T>);
    /** Returns the values of a call. @param {Call} call */
    run(call: Call): Promise<Buffer[]>;
}
