// Reads an app's secret as the command line does. sdk/secret.go has the same rules.

import { createHash } from "node:crypto";
import { checkText } from "./checks.js";

/** Returns the ID of the app whose first secret this is: the secret's SHA-256 hash in hex. @param {string} secret */
export const appOf = (secret) => createHash("sha256").update(secret).digest("hex");

/** Removes the characters of a class from a string's end. A pattern with `$` would take quadratic time. @param {string} text @param {RegExp} blank */
function trimEnd(text, blank) {
  let end = text.length;
  while (end > 0 && blank.test(text[end - 1])) end--;
  return text.slice(0, end);
}

const SPACE = /\p{White_Space}/u, BLANK = /[\p{White_Space}\ufeff\u200b]/u;

/** Removes white space, byte order marks and zero-width spaces from both ends. @param {string} text */
export const trim = (text) => trimEnd(text, BLANK).replace(/^[\p{White_Space}\ufeff\u200b]+/u, "");

/**
 * Returns the possible readings of a secret's text. The first has no stray white space or encoding marks. The others are less cleaned,
 * because an existing app may have such a secret. It throws for a text that is blank, too long, or in an encoding that it cannot undo.
 * @param {string} text @param {boolean} [exact] whether the text is the only reading
 */
export function readSecret(text, exact) {
  checkText("secret", text, 1, 1024);
  if (exact) return [text];

  // Recognize ASCII text from a file in UTF-16. Node reads its byte order mark as two replacement characters, and keeps the zero bytes of
  // its letters.
  const [, little, big] = /^(?:\ufffd\ufffd)?(?:((?:[\t-~]\0)+)|((?:\0[\t-~])+))$/.exec(text) ?? [];
  if (!little && !big && /^\ufffd\ufffd.*\0/s.test(text)) {
    throw new TypeError("secret was read from a file in UTF-16 or UTF-32: save the file as UTF-8, or set exactSecret if the app has these bytes");
  }

  const lines = ((little ?? big)?.replaceAll("\0", "") ?? text).split(/\r\n?|\n/);
  const clean = trim(lines.map((line) => trimEnd(line.replace(/^\ufeff+/, ""), BLANK)).join("\n"));
  if (!clean) throw new RangeError("secret has only white space: set it to the app's secret");
  return [...new Set([clean, text, trimEnd(text, SPACE).replace(/^\p{White_Space}+/u, "")])];
}

/** The warning that a secret was used without its stray white space or encoding marks. */
export const SECRET_WAS_CLEANED = "trunkline: ignoring white space, a line break, a byte order mark (BOM) or UTF-16 in the secret; " +
  "trim the secret, or set exactSecret if the app was created with these bytes";
const SECRET_WAS_KEPT = "trunkline: using the app whose secret includes white space, a line break, a byte order mark (BOM) or UTF-16; " +
  "to keep this app, pass exactly those bytes and set exactSecret, also where you issue tokens";

/**
 * For each secret's text that has several readings, the one with which a backend of this process last attached. `issueToken` contacts
 * no node, so it uses the same reading in order to sign for the same app.
 * @type {Map<string, string>}
 */
export const attachedReadings = new Map();

/**
 * Steps through the readings of a backend's secret, which differ in stray white space and encoding marks, until a node accepts one. The
 * cleaned reading comes last, so an app that exists under an uncleaned one stays in use.
 */
export class SecretSearch {
  /** The readings that are left to try, in order. The cleaned one is the last, and the only one that may create an app. */
  #left;
  #text;
  #mustWarn;

  /** @param {string} text @param {boolean} [exact] */
  constructor(text, exact) {
    const [likeliest, ...others] = readSecret(text, exact);
    this.#left = [...others, likeliest];
    this.#text = text;
    this.#mustWarn = others.length > 0;
  }

  get current() {
    return this.#left[0];
  }

  /** Whether the node must not create an app for the current reading. That is so while further readings are left to try. */
  get existingApp() {
    return this.#left.length > 1;
  }

  /** Moves to the next reading after a rejection, and reports whether there is one. */
  advance() {
    return this.existingApp && Boolean(this.#left.shift());
  }

  /**
   * Keeps only the reading that a node has accepted, because the backend's rooms belong to its app. If the secret had several readings, it
   * logs a warning once, and adds the accepted one to `attachedReadings`.
   * @param {Pick<Console, "warn">} log
   */
  settle(log) {
    if (this.#mustWarn) {
      log.warn(this.existingApp ? SECRET_WAS_KEPT : SECRET_WAS_CLEANED);
      attachedReadings.set(this.#text, this.current);
    }
    this.#left = [this.current];
    this.#mustWarn = false;
  }
}
