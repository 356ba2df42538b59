export type TimedView = {
    view: unknown;
    tick: number;
};
/** A view, and the room's tick at which it was current. @typedef {{ view: unknown, tick: number }} TimedView */
/** A step counts as a teleport if it is this many times as long as the steps before and after it. */
export declare const TELEPORT_FACTOR = 4;
/** @param {unknown} value @returns {value is Record<string, any>} */
export declare const isObject: (value: unknown) => value is Record<string, any>;
/**
 * Returns the part of `other` that is the same entity as `container[key]`. A list's items match by `id`, or else by position while the
 * length stays the same.
 * @param {any} container @param {string | number} key @param {any} other
 */
export declare function counterpart(container: any, key: string | number, other: any): any;
export declare class Blender {
    #private;
    /** @param {readonly string[]} linear @param {readonly string[]} angles */
    constructor(linear: readonly string[], angles: readonly string[]);
    /**
     * Returns the view at a point between two ticks, and the view before that point.
     * @param {TimedView[]} views oldest first @param {number} at in ticks, and not before the first view
     * @returns {{ view: unknown, from: unknown }}
     */
    sample(views: TimedView[], at: number): {
        view: unknown;
        from: unknown;
    };
    /** Returns the largest difference between two entities' interpolated fields, at any depth. @param {any} a @param {any} b @returns {number} */
    distance(a: any, b: any, isLinear?: boolean): number;
    /**
     * Returns `base`, with each interpolated field moved by `share` of its change between `from` and `to`.
     * @param {any} base @param {any} from @param {any} to @param {number} share @param {string} [field] @returns {any}
     */
    shift(base: any, from: any, to: any, share: number, field?: string): any;
    /**
     * Returns `from`, in which each linear field that is more than `limit` away from `to` has already arrived.
     * @param {any} from @param {any} to @param {number} limit @returns {any}
     */
    skipJumps(from: any, to: any, limit: number, isLinear?: boolean): any;
    /**
     * Returns `from`, with its interpolated fields `share` of the way to `to`. An entity that teleports stays where it is.
     * @param {any} from @param {any} to @param {{ before: any, after: any }} around the neighboring views, if known
     * @param {{ share: number, before: number, after: number }} time the neighboring steps' durations are relative to this one's
     * @returns {any}
     */
    blend(from: any, to: any, { before, after }: {
        before: any;
        after: any;
    }, time: {
        share: number;
        before: number;
        after: number;
    }, field?: string): any;
}
/** @param {any} container @param {(part: any, key: string | number) => unknown} map */
export declare function mapParts(container: any, map: (part: any, key: string | number) => unknown): any;
