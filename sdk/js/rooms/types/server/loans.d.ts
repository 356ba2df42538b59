export type Loan = {
    original: object;
    borrowers: Loans[];
    path: () => string;
};
export declare const FORBIDDEN_KEY = "cannot have the key \"__proto__\"; reject that key in the schema, or add a prefix to keys that clients choose";
/** Returns an object's content without the writes of the function that has borrowed it. @param {object} object */
export declare const originalOf: (object: object) => object;
/** The objects that one function has borrowed. */
export declare class Loans {
    #private;
    /** Until the function has awaited, no other code has run, so every change is its own. */
    hasAwaited: boolean;
    isOver: boolean;
    /** @param {(object: object) => "plain" | "own draft" | "other draft"} classify */
    constructor(classify: (object: object) => "plain" | "own draft" | "other draft");
    /** Returns the object that takes a value's place in this function. @param {unknown} value */
    resolve(value: unknown): unknown;
    /** Returns an object's content as this function sees it. @param {object} object */
    contentOf(object: object): object;
    /**
     * Borrows an object and everything in it. Returns the object or its stand-in, and the number of values in it.
     * @param {object} root @param {() => string} path
     * @param {boolean} isHeld whether the function uses the object itself in any case, so that a stand-in would not help
     */
    borrow(root: object, path: () => string, isHeld: boolean): {
        object: any;
        size: number;
    };
    /** Borrows what was attached directly to a borrowed object. @param {object} object @param {() => string} path */
    borrowNewFields(object: object, path: () => string): void;
    /** Throws if a shared object was changed, and nobody can tell by which room. @param {boolean} hasAwaited */
    check(hasAwaited: boolean): void;
    /** Restores the borrowed objects. Code that outlives its function gets only stand-ins from now on. */
    end(): void;
    /** Undoes the writes of a function that kept running after `end`, except to objects that another function has borrowed since. */
    restoreAgain(): void;
}
