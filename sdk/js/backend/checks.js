// Checks the application's arguments.

/** The default and the largest size limit of a message, in bytes. */
export const MAX_MESSAGE = 15 << 20;

/** The size limit of a region's name, in bytes. */
export const MAX_REGION = 64;

const MAX_REASON = 123, MAX_WARNINGS = 100;

/** @param {any} value */
export const isThenable = (value) => typeof value?.then === "function";

/**
 * A close code with a reason. Throw a CloseError in `join` or `message` to disconnect a client, or in `load` to reject a room.
 * Clients reconnect later after codes 4100 to 4399, and give up after codes 4600 to 4999.
 */
export class CloseError extends Error {
  /** @param {number} code @param {string} [reason] */
  constructor(code, reason = "") {
    super(reason);
    this.name = "CloseError";
    this.code = checkInteger("close code", code, 1000, 4999);
  }
}

/** @param {string} field @param {number} value @param {number} min @param {number} max */
export function checkInteger(field, value, min, max) {
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw new RangeError(`invalid ${field} ${value}: use an integer from ${min} to ${max}`);
}

/**
 * Returns the UTF-8 bytes of a string. The errors omit the value, because it may be a secret.
 * @param {string} field @param {unknown} value @param {number} min @param {number} max
 */
export function checkText(field, value, min, max) {
  if (typeof value !== "string") throw new TypeError(`${field} must be a string, got ${typeof value}`);
  if (!value.isWellFormed()) throw new TypeError(`${field} must be valid Unicode`);
  const bytes = Buffer.from(value);
  if (bytes.length < min || bytes.length > max) throw new RangeError(`${field} must be ${min} to ${max} bytes, got ${bytes.length}`);
  return bytes;
}

/** Throws unless a region is empty, or is up to 64 bytes of printable text. @param {string} field @param {string} region */
export function checkRegion(field, region) {
  checkText(field, region, 0, MAX_REGION);
  if (/(?! )[\p{C}\p{Z}]/u.test(region)) throw new TypeError(`${field} must be printable text, such as "fra"`);
}

/** @param {string} kind @param {object} object @param {string[]} known */
export function checkKeys(kind, object, known) {
  const unknown = Object.keys(object).find((key) => !known.includes(key));
  if (unknown) throw new TypeError(`unknown ${kind} ${unknown}: use ${known.join(", ")}`);
}

/** @type {Set<string>} */
const warned = new Set();

/** Prints each warning once per process. @param {string} message */
export function warnOnce(message) {
  if (warned.has(message) || warned.size >= MAX_WARNINGS) return;
  warned.add(message);
  console.warn(message);
}

/**
 * Throws for an unknown option. Ignoring one could broadcast a private message, widen a token or select another store.
 * @param {string} caller @param {object} options @param {string[]} known
 */
export function checkOptions(caller, options, known) {
  for (const key in options) {
    if (!known.includes(key)) throw new TypeError(`${caller}: unknown option ${key}; use ${known.join(", ")}`);
  }
}

/** @typedef {string | ArrayBuffer | ArrayBufferView} Data */

/** @param {Data} data @param {number} limit @param {string} [name] what the error calls the data */
export function checkMessage(data, limit, name = "a message") {
  let bytes;
  if (data instanceof Uint8Array) bytes = data;
  else if (typeof data === "string") bytes = Buffer.from(data);
  else if (data instanceof ArrayBuffer) bytes = new Uint8Array(data);
  else if (ArrayBuffer.isView(data)) bytes = new Uint8Array(data.buffer, data.byteOffset, data.byteLength);
  else throw new TypeError(`${name} must be a string or bytes, got ${typeof data}: encode it with JSON.stringify`);
  if (bytes.length > limit) throw new RangeError(`a message of ${bytes.length} bytes exceeds the limit of ${limit}: send it in parts`);
  return bytes;
}

/** Truncates a close reason to the protocol's limit, at a character boundary. @param {string} reason */
export function encodeReason(reason) {
  const bytes = Buffer.alloc(MAX_REASON);
  return bytes.subarray(0, bytes.write(String(reason)));
}
