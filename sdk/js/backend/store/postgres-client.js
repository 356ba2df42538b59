// Gives a Client of pg the TLS rules of libpq that pg lacks.

/** @typedef {new (options: any) => any} ClientClass */

/** Returns a subclass for channel_binding=require. @param {ClientClass} Client @returns {ClientClass} */
export function withChannelBinding(Client) {
  // Older versions ignore the option, and would log in without channel binding. pg does not export its version.
  if (!new Client({ enableChannelBinding: true, sslnegotiation: "postgres" }).enableChannelBinding) {
    throw new TypeError("invalid driver: channel_binding=require needs pg 8.14 or later; run npm install pg@8, or remove that parameter");
  }
  return class extends Client {
    /** @param {unknown} options */
    constructor(options) {
      super(options);
      requireChannelBinding(this.connection);
    }
  };
}

/** Reports whether the server has no TLS, or its pg_hba.conf or a proxy rejects this kind of connection. @param {any} error */
export const rejectsTransport = (error) => error?.code === "28000" || /does not support SSL|SSL required/.test(error?.message);

/**
 * Fails a connection unless it authenticates with SCRAM-SHA-256-PLUS. On its own, pg only prefers that, and would send the password to
 * a server that asks for it in plain text. The check wraps `emit`, so that pg never sees a rejected message.
 * @param {any} connection
 */
function requireChannelBinding(connection) {
  const emit = connection.emit.bind(connection);
  let proved = false, failed = false;
  connection.emit = (/** @type {string} */ event, /** @type {any} */ message) => {
    if (event === "error") failed = true;
    if (event === "authenticationSASLFinal") proved = true; // pg verifies the server's signature
    const unbound = event === "authenticationCleartextPassword" || event === "authenticationMD5Password"
      || event === "authenticationSASL" && !(connection.ssl && message.mechanisms.includes("SCRAM-SHA-256-PLUS"))
      || event === "readyForQuery" && (!proved || failed);
    if (!unbound) return emit(event, message);

    connection.stream.destroy();
    return emit("error", new Error("the URL has channel_binding=require, but the server does not use channel binding"));
  };
}
