import type { Bucket } from "../store/store.js";
/** The store has a lower generation than the backend has seen there. */
export declare class RewoundError extends Error {
    constructor();
}
/** Compares the store's generation with the highest that the backend has seen. StoreOwnership decides what a lower one means. */
export declare class GenerationGuard {
    #private;
    onRewound: () => void;
    /** @param {Bucket} bucket */
    constructor(bucket: Bucket);
    /** Starts over after a verdict. @param {number} generation the one that the backend has raised, or 0 to turn the checks off */
    reset(generation: number): void;
    /** Throws a RewoundError or the bucket's error. Concurrent calls share a listing. @returns {Promise<void>} */
    check(): Promise<void>;
}
