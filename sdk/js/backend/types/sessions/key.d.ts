/**
 * Returns a session's key: the client's ID in hex, followed by the user. Client IDs are not secret, so without the user, one user could
 * take over another user's session.
 * @param {{ client: Uint8Array, user: Uint8Array }} frame
 */
export declare const sessionKey: ({ client, user }: {
    client: Uint8Array;
    user: Uint8Array;
}) => string;
/** Splits a result of `sessionKey` into the client's ID and the user. @param {string} key */
export declare const splitSessionKey: (key: string) => {
    client: Buffer;
    user: Buffer;
};
