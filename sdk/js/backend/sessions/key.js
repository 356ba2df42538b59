// Builds and splits a session's key, which names its client and its user in one string.

/**
 * Returns a session's key: the client's ID in hex, followed by the user. Client IDs are not secret, so without the user, one user could
 * take over another user's session.
 * @param {{ client: Uint8Array, user: Uint8Array }} frame
 */
export const sessionKey = ({ client, user }) => Buffer.from(client).toString("hex") + user;

/** Splits a result of `sessionKey` into the client's ID and the user. @param {string} key */
export const splitSessionKey = (key) => ({ client: Buffer.from(key.slice(0, 32), "hex"), user: Buffer.from(key.slice(32)) });
