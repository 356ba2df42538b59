/**
 * The error with which a room refuses a call or a user. The room has changed nothing.
 * @template {string} [Code=string]
 */
export class Refusal extends Error {
  /** @type {"Refusal"} */
  name = "Refusal";

  /** @param {Code} code @param {string} [detail] becomes the message */
  constructor(code, detail) {
    super(detail ?? code);
    /** The code that the room has passed to `refuse`, or one of the package's own, such as "not-found". */
    this.code = code;
  }
}

/** The error of a call that has ended with neither a result nor a refusal. `outcome` says whether it may have taken effect. */
export class CallError extends Error {
  name = "CallError";

  /** @param {"failed" | "unknown"} outcome @param {string} message @param {Error} [cause] */
  constructor(outcome, message, cause) {
    super(message, cause && { cause });
    /** After "failed", the call has changed nothing. After "unknown", it may have taken effect, which the room's state shows. */
    this.outcome = outcome;
  }
}

/**
 * Reports whether an error is a `Refusal`. The optional `call` only narrows the type of `error.code` to that call's codes.
 * @template {string} [Code=string]
 * @param {unknown} error
 * @param {{ readonly codes?: Code }} [call]
 * @returns {error is Refusal<Code>}
 */
export function isRefusal(error, call) { // eslint-disable-line no-unused-vars
  return error instanceof Refusal;
}
