export type Loan = {
    /**
     * a shallow copy from before the loan
     */
    original: any;
    /**
     * has several only if a function got the object itself while another was waiting, as from `??=`
     */
    borrowers: Loans[];
};
export declare const FORBIDDEN_KEY = "cannot have the key \"__proto__\"; reject that key in the schema, or add a prefix to keys that clients choose";
/** @param {any} object @returns {any} */
export declare function shallowCopy(object: any): any;
/** @param {any} a @param {any} b */
export declare function isShallowEqual(a: any, b: any): boolean;
/** Returns an object's content without the writes of the function that has borrowed it. @param {object} object */
export declare const originalOf: (object: object) => any;
/** The objects that one function has borrowed. While it awaits, other functions get stand-ins for them. */
export declare class Loans {
    #private;
    /** @param {(object: object) => "plain" | "own draft" | "other draft"} classify */
    constructor(classify: (object: object) => "plain" | "own draft" | "other draft");
    /** Returns the object that takes a value's place in this function. @param {unknown} value */
    resolve(value: unknown): unknown;
    /** Returns an object's content as this function sees it. @param {object} object */
    contentOf(object: object): any;
    /**
     * Borrows an object and everything in it. Returns the object or its stand-in, and the number of values in it. Call it at every use,
     * because the function may have added more objects to it.
     * @param {object} root
     * @param {() => string} [heldAt] returns the path, if the function already holds the object, so that no stand-in can replace it
     */
    borrow(root: object, heldAt?: () => string): {
        object: any;
        size: number;
    };
    /** Throws if a contested object was changed, since nobody can tell by which room. */
    checkConflicts(): void;
    /** Restores the borrowed objects. Code that outlives its function gets only stand-ins from now on. */
    restore(): void;
    /** Restores the borrowed objects, and lets other functions borrow them. */
    end(): void;
}
