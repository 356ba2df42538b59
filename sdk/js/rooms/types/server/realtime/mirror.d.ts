import { Existing } from "../state/tag.js";
export type Cell = {
    /**
     * changes when the Mirror discards its objects
     */
    owner: object;
    /**
     * an array's sealed items, or a record's keys and sealed values in turn
     */
    slots: unknown[];
    sealed: object | undefined;
    /**
     * the last `seal` that met the object
     */
    pass: number;
};
declare class Sealed extends Existing {
    #private;
    /** @param {object} object */
    static has(object: object): boolean;
}
/** Reports whether a Mirror has produced an object, which proves that it is deeply frozen JSON. */
export declare const isSealed: typeof Sealed.has;
/** The mutable copy of one room's state. Each of its objects is its own, and is in one place. */
export declare class Mirror {
    #private;
    /** Returns the holder of the mutable state. Only the parts that other functions have changed are copied again. @param {object} state */
    open(state: object): {
        state: any;
    };
    /**
     * Returns the frozen state, which shares its unchanged parts with the previous one. It throws if JSON cannot hold the state.
     * @param {(topic: string, text: string) => void} warn @returns {object}
     */
    seal(warn: (topic: string, text: string) => void): object;
    /** Call it after a function has failed. No object is kept, because the function may write later, or may have written what `seal` cannot see. */
    discard(): void;
}
export {};
