export declare const FORBIDDEN_KEY = "cannot have the key \"__proto__\"; reject that key in the schema, or add a prefix to keys that clients choose";
/** Hides `__proto__` on the first objects that one function adds, since no proxy covers them. */
export declare class PrototypeHider {
    #private;
    /** @param {object} object */
    add(object: object): void;
    hide(): void;
    end(): void;
}
/** Reports whether JSON may contain a key that leads from a primitive to a built-in object. @param {string} json */
export declare const mayNameBuiltin: (json: string) => boolean;
/** Accepts the built-in objects as the program has set them up. */
export declare function recordBuiltins(): void;
/** Attributes writes to built-in objects to the function that made them, although the functions of several rooms interleave. */
export declare class BuiltinWatch {
    #private;
    /** Call it before the function gets a value that leads to built-in objects. @param {() => string} [path] of that value */
    arm(path?: () => string): void;
    /**
     * Reverts the function's writes to built-in objects, and throws if there were any.
     * @param {boolean} isQuick limits the check of a watch that was never armed to new keys in Object.prototype, for hot paths
     */
    check(isQuick: boolean): void;
}
