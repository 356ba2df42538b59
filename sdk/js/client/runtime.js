// What the client needs of a browser's globals, with substitutes for those that React Native lacks.

/**
 * Returns 16 random bytes that are unique, but may be guessable. Nodes and backends use such an ID only together with its user.
 * @returns {Uint8Array}
 */
export const uniqueID = () => globalThis.crypto?.getRandomValues(new Uint8Array(16)) ?? new Uint8Array(16).map(() => Math.random() * 256);

/** Decodes UTF-8. An invalid sequence becomes U+FFFD. @param {Uint8Array} bytes */
export function decodeText(bytes) {
  if (globalThis.TextDecoder) return new TextDecoder().decode(bytes);

  let text = "";
  for (const byte of bytes) text += String.fromCharCode(byte);
  return text.replace(/[\x80-\xff][\x80-\xbf]*/g, (sequence) => {
    try {
      return decodeURIComponent(escape(sequence));
    } catch {
      return "\ufffd";
    }
  });
}

/** Returns a signal that aborts after `time` milliseconds. @param {number} time */
export function timeoutSignal(time) {
  if (AbortSignal.timeout) return AbortSignal.timeout(time); // unlike a timer, it keeps no Node process alive
  const controller = new AbortController();
  setTimeout(() => controller.abort(), time);
  return controller.signal;
}

/** Returns a QuotaExceededError, the error for a full queue. @param {string} message */
export function quotaError(message) {
  const name = "QuotaExceededError";
  return globalThis.DOMException ? new DOMException(message, name) : Object.assign(new Error(message), { name });
}

/**
 * Returns a text that says that a node cannot be reached, or quotes its certificate error. For an HTTPS node without a known cause, it adds
 * that the certificate may be untrusted, because in a browser that looks like a node that is down.
 * @param {string} node
 * @param {string} [cause] the runtime's error text. In Node, it names a timeout or a code such as ECONNREFUSED
 */
export const explain = (node, cause = "") => /certificate/.test(cause)
  ? `${node}: ${cause}`
  : node + " cannot be reached" + (/^https/.test(node) && !/E[A-Z]{3}|time/.test(cause) ? ", or its certificate is not trusted" : "");
