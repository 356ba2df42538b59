export type Source = {
    hasAwaited: boolean;
    unwrap: (value: unknown) => any;
    contentOf: (object: object) => object;
    /**
     * is undefined for an object that is not an Immer draft
     */
    touchedKeysOf: (object: object) => Iterable<string> | undefined;
};
export type Place = {
    parent: Place;
    container: object;
    key: string;
} | undefined;
/** Replaces the objects that a function added to its draft with copies, and warns about the kinds of sharing that cause bugs. */
export declare class Detachment {
    #private;
    /** The paths of the first few frozen objects that were added. @type {string[]} */
    frozenPaths: string[];
    /** @param {(topic: string, warning: string) => void} warn @param {Source} source */
    constructor(warn: (topic: string, warning: string) => void, source: Source);
    /** Returns a copy of an added object, or a draft whose added objects are replaced. @param {unknown} value @param {Place} [place] */
    detach(value: unknown, place?: Place): any;
}
