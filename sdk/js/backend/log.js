// Keeps text that clients choose from forging log lines or acting as a format string.

import { inspect, types } from "node:util";
/** @import { Log } from "./backend.js" */

/** Characters that can break a line, control a terminal or reverse the text. */
const UNSAFE = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;
/** Deeper than loggers print. */
const MAX_DEPTH = 16;
/** Starts each further line of an error's message, so that it can pass for neither a log line nor a stack frame. */
const CONTINUATION = "\n    | ";

/** @param {string} text */
export function escapeControls(text) {
  return text.replace(UNSAFE, (character) => character === "\n" ? "\\n" : `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/**
 * Wraps a logger so that every message and exception is escaped. The message stays the first argument.
 * @param {Log} log @returns {Log}
 */
export function safeLog(log) {
  /** @param {keyof Log} level @returns {(message: string, ...details: unknown[]) => void} */
  const wrap = (level) => (message, ...details) => {
    const line = escapeControls(message);
    // The console treats its first argument as a format string only if others follow.
    log[level](details.length ? line.replaceAll("%", "%%") : line, ...details.map(escapeThrown));
  };
  return { info: wrap("info"), warn: wrap("warn"), error: wrap("error") };
}

/** Returns an escaped copy of a thrown value, or the value itself if it needs no escaping. @param {unknown} thrown */
function escapeThrown(thrown) {
  try {
    const copier = new EscapingCopier(), copy = copier.copy(thrown, 0);
    return copier.hasEscaped ? copy : thrown;
  } catch { // from a getter
    return "(an exception that cannot be printed)";
  }
}

/** Copies errors, arrays and plain objects, and escapes their strings. */
class EscapingCopier {
  hasEscaped = false;
  /** @type {Map<object, object>} */
  #copies = new Map();

  /** @param {unknown} value @param {number} depth @returns {unknown} */
  copy(value, depth) {
    if (typeof value === "string") return this.#escape(value);
    if (typeof value !== "object" || !value || types.isProxy(value) || depth > MAX_DEPTH) return value;
    if (this.#copies.has(value)) return this.#copies.get(value);

    const copy = this.#emptyCopy(value);
    if (!copy) return value;
    this.#copies.set(value, copy);
    for (const [key, property] of Object.entries(Object.getOwnPropertyDescriptors(value))) {
      if (Object.hasOwn(copy, key) || !("value" in property)) continue;
      Object.defineProperty(copy, this.#escape(key), { ...property, configurable: true, value: this.copy(property.value, depth + 1) });
    }
    if (types.isNativeError(copy)) this.#inherit(copy, value);
    return copy;
  }

  /** @param {object} value */
  #emptyCopy(value) {
    if (value instanceof Error || types.isNativeError(value)) return this.#copyError(value);
    if (Array.isArray(value)) return [];
    return Object.getPrototypeOf(value) === Object.prototype ? {} : undefined;
  }

  /** @param {Error} error */
  #copyError({ name, message, stack = "" }) {
    const copy = new Error(this.#escapeLines(String(message)));
    // The message goes first, because it may imitate a stack frame.
    const lines = String(stack).replace(String(message), () => copy.message).split(/\n(?= {4}(?:at|\|) )/);
    copy.stack = lines.map((line) => this.#escapeLines(line)).join("\n");
    return Object.defineProperty(copy, "name", { value: this.#escape(String(name)), writable: true, configurable: true });
  }

  /**
   * Gives a copy its error's class. Getters and methods run on the original, which has the private fields, and their results are escaped.
   * @param {Error} copy @param {object} error
   */
  #inherit(copy, error) {
    Object.defineProperties(copy, { [inspect.custom]: { value: undefined }, toString: { value: Error.prototype.toString } });
    for (let owner = error; owner; owner = Object.getPrototypeOf(owner)) {
      for (const [key, { get, value, enumerable }] of Object.entries(Object.getOwnPropertyDescriptors(owner))) {
        if (key in copy) continue;
        const forward = (/** @type {unknown[]} */ ...args) => escapeThrown((get ?? value).apply(error, args));
        if (get) Object.defineProperty(copy, key, { get: forward, enumerable: enumerable && owner === error });
        else if (typeof value === "function") Object.defineProperty(copy, key, { value: forward });
      }
    }
    Object.setPrototypeOf(copy, Object.getPrototypeOf(error));
  }

  /** @param {string} text */
  #escapeLines(text) {
    this.hasEscaped ||= text.includes("\n");
    return text.split("\n").map((line) => this.#escape(line)).join(CONTINUATION);
  }

  /** @param {string} text */
  #escape(text) {
    const escaped = escapeControls(text);
    this.hasEscaped ||= escaped !== text;
    return escaped;
  }
}
