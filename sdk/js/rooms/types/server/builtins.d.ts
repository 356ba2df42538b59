/** Accepts the built-in objects as the program has set them up. */
export declare function recordBuiltins(): void;
/** Attributes writes to built-in objects to the function that made them, although the functions of several rooms interleave. */
export declare class BuiltinWatch {
    #private;
    /** Call it before the function gets a value that leads to built-in objects. @param {() => string} [path] of that value */
    arm(path?: () => string): void;
    /** Reverts the function's writes to built-in objects, and throws if there were any. */
    check(): void;
}
