// A session's key names its client and its user in one string.

/**
 * Client IDs are not secret, so the key includes the user. Otherwise one user could take over another user's session.
 * @param {{ client: Uint8Array, user: Uint8Array }} frame
 */
export const sessionKey = ({ client, user }) => Buffer.from(client).toString("hex") + user;

/** Reverses `sessionKey`. @param {string} key */
export const splitSessionKey = (key) => ({ client: Buffer.from(key.slice(0, 32), "hex"), user: Buffer.from(key.slice(32)) });
