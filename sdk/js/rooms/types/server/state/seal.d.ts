import type { Draft } from "./draft.js";
export type Place = {
    parent?: Place;
    key: string | number;
    depth: number;
    result?: object;
    again?: Place;
};
/** @param {Place} place @returns {string} */
export declare const pathOf: ({ parent, key }: Place) => string;
/** @param {unknown} state @returns {asserts state is object} */
export declare function checkRoot(state: unknown): asserts state is object;
/** Freezes a state that nothing else refers to, and returns it. It throws unless the state is a JSON object or array. @param {unknown} state */
export declare function seal(state: unknown): object;
/** Copies, checks and freezes the changed parts of one draft, in one pass. A draft can be sealed only once, but stays usable. */
export declare class Sealer {
    #private;
    /** The paths of the first few frozen objects that were added. @type {string[]} */
    frozenPaths: string[];
    /** @param {Draft} draft */
    constructor(draft: Draft);
    /** Returns the new state, which is the old one if nothing has changed. @param {unknown} slot @returns {object} */
    seal(slot: unknown): object;
}
/** Reports whether a sealed object would exceed the nesting limit at a depth. @param {object} object @param {number} depth */
export declare function isTooDeep(object: object, depth: number): boolean;
