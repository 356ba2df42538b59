/**
 * Client IDs are not secret, so the key includes the user. Otherwise one user could take over another user's session.
 * @param {{ client: Uint8Array, user: Uint8Array }} frame
 */
export declare const sessionKey: ({ client, user }: {
    client: Uint8Array;
    user: Uint8Array;
}) => string;
/** Reverses `sessionKey`. @param {string} key */
export declare const splitSessionKey: (key: string) => {
    client: Buffer;
    user: Buffer;
};
