// The one table of the handlers' names. Their signatures are in the type Handlers of backend.js.

/**
 * Each handler's number in Trace frames, as in wire/trace.go.
 * The error for an unknown handler lists the names in this order.
 */
const NUMBERS = {
  create: 1,
  load: 2,
  join: 3,
  leave: 5,
  disconnect: 12,
  reconnect: 13,
  rejoined: 14,
  message: 4,
  request: 6,
  alarm: 7,
  save: 8,
  error: undefined, // it runs as a part of the handler that has failed
  release: 10,
  post: 15,
  postFailed: 16,
  do: 9,
  every: 11,
};

/** @typedef {keyof typeof NUMBERS} Handler */
/** @typedef {Exclude<Handler, "error">} TracedHandler */

/** Reports whether the application passes a handler to the room's method of that name, and not to `serve`. @param {string} handler */
const isCallback = (handler) => handler === "do" || handler === "every";

/** The handlers that `serve` accepts. */
export const HANDLER_NAMES = Object.keys(NUMBERS).filter((handler) => !isCallback(handler));

/** Returns what the log calls a handler. @param {string} handler */
export const nameInLog = (handler) => isCallback(handler) ? `room.${handler}` : handler;

/** Returns a handler's number in Trace frames, or 0 if it has none. @param {Handler} handler */
export const handlerNumber = (handler) => NUMBERS[handler] ?? 0;

/** Returns the name of the handler with this number in Trace frames, or undefined if there is none. @param {number} number */
export const handlerWithNumber = (number) => Object.entries(NUMBERS).find(([, own]) => own === number)?.[0];
