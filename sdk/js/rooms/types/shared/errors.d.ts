/**
 * The error with which a room refuses a call or a user. The room has changed nothing.
 * @template {string} [Code=string]
 */
export declare class Refusal<Code extends string = string> extends Error {
    /** The code that the room has passed to `refuse`, or one of the package's own, such as "not-found". */
    code: Code;
    /** @type {"Refusal"} */
    name: "Refusal";
    /** @param {Code} code @param {string} [detail] becomes the message */
    constructor(code: Code, detail?: string);
}
/** The error of a call that has ended with neither a result nor a refusal. `outcome` says whether it may have taken effect. */
export declare class CallError extends Error {
    /** After "failed", the call has changed nothing. After "unknown", it may have taken effect, which the room's state shows. */
    outcome: "failed" | "unknown";
    name: string;
    /** @param {"failed" | "unknown"} outcome @param {string} message @param {Error} [cause] */
    constructor(outcome: "failed" | "unknown", message: string, cause?: Error);
}
/**
 * Reports whether an error is a `Refusal`. The optional `call` only narrows the type of `error.code` to that call's codes.
 * @template {string} [Code=string]
 * @param {unknown} error
 * @param {{ readonly codes?: Code }} [call]
 * @returns {error is Refusal<Code>}
 */
export declare function isRefusal<Code extends string = string>(error: unknown, call?: {
    readonly codes?: Code;
}): error is Refusal<Code>;
