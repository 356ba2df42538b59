// The one table of the handlers' names and traits. Their signatures are in the type Handlers of backend.js.

/**
 * What the SDK knows of a handler: its number in traces, how the application supplies it, and how its calls are repeated or may fail.
 * @typedef {object} Traits
 * @property {number} [number] the handler's number in Trace frames, as in wire/trace.go
 * @property {boolean} [isCallback] the application passes the handler to the room's method of that name, and not to `serve`
 * @property {boolean} [isRepeated] the room's next backend repeats a call of the handler
 * @property {boolean} [isTimer] a timer calls the handler after each load, without any client's action
 * @property {boolean} [isUnrecoverable] the handler `error` sees the handler's exceptions, but cannot let the room go on
 */

/**
 * Gives the traits of each handler by its name. The error for an unknown handler lists the names in this order.
 * @satisfies {Record<string, Traits>}
 */
const TABLE = {
  create: { number: 1, isRepeated: true, isUnrecoverable: true },
  load: { number: 2, isRepeated: true, isUnrecoverable: true },
  join: { number: 3, isRepeated: true },
  leave: { number: 5 },
  disconnect: { number: 12 },
  reconnect: { number: 13 },
  rejoined: { number: 14, isTimer: true },
  message: { number: 4 }, // room/trace.js finds out which messages may be repeated
  request: { number: 6, isRepeated: true },
  alarm: { number: 7, isRepeated: true },
  save: { number: 8, isUnrecoverable: true },
  error: {}, // it runs as a part of the handler that has failed
  release: { number: 10 },
  post: { number: 15 },
  postFailed: { number: 16 },
  dryRun: { number: 17 },
  do: { number: 9, isCallback: true },
  every: { number: 11, isCallback: true, isTimer: true },
  work: { number: 18, isCallback: true },
};

/** @typedef {keyof typeof TABLE} Handler */
/** @typedef {Exclude<Handler, "error">} TracedHandler */

/** Returns a handler's row of the table, which is empty for an unknown name. @param {string} handler @returns {Traits} */
export const traitsOf = (handler) => TABLE[/** @type {Handler} */ (handler)] ?? {};

/** The names of the handlers that `serve` accepts, which are all but the callbacks. */
export const HANDLER_NAMES = Object.keys(TABLE).filter((handler) => !traitsOf(handler).isCallback);

/** Returns a handler's name in the log: "room.do" or "room.every" for a callback, and otherwise its own. @param {string} handler */
export const nameInLog = (handler) => traitsOf(handler).isCallback ? `room.${handler}` : handler;

/** Returns a handler's number in Trace frames, or 0 if it has none. @param {Handler} handler */
export const handlerNumber = (handler) => traitsOf(handler).number ?? 0;

/** Returns the name of the handler with this number in Trace frames, or undefined if there is none. @param {number} number */
export const handlerWithNumber = (number) => Object.keys(TABLE).find((handler) => traitsOf(handler).number === number);
