import type { App } from "./api.js";
export type Guest = {
    /**
     * the player's name. A remembered player keeps the user ID when it changes
     */
    nickname?: string;
    /**
     * stay the same user after a reload: in all tabs if true, or only in this one
     */
    remember?: boolean | "tab";
};
export type Saved = {
    token: string;
    at: number;
    tokens?: string[];
};
/**
 * Returns the claims of a token without verifying it, or an empty object if it is malformed.
 * @param {string} token
 * @returns {Record<string, any>}
 */
export declare function claimsOf(token: string): Record<string, any>;
/**
 * Returns the user ID in a token from `login` or from your own server, or "" if the token is malformed. It needs no connection and does
 * not verify the token, so a server must not trust the result.
 * @param {string} token
 * @returns {string}
 */
export declare const userOf: (token: string) => string;
/** @param {App & Guest} options @returns {Promise<string>} */
export declare const newUser: ({ nickname, remember, ...app }: App & Guest) => Promise<string>;
/**
 * Returns the remembered user's token, and saves any new one. It renews the token after each page load (the cluster may no longer accept
 * it), after half its lifetime, for a new nickname, and if it is `old`. It creates a user if none is saved, or most nodes reject the
 * token. After a temporary failure it returns the saved token, but throws if that token has expired or is `old`. While the login method is
 * off, it throws and keeps the user.
 * @param {App & Guest} options
 * @param {string} [old] a token that must be replaced
 * @returns {Promise<string>}
 */
export declare const remembered: (options: App & Guest, old?: string) => Promise<string>;
/**
 * Logs in, anonymously or with a nickname, and returns a token. Each call creates a new user, unless `remember` is set: then it
 * returns the remembered user's current token, usually without a request.
 * @param {App & Guest} options
 * @returns {Promise<string>}
 */
export declare function login(options: App & Guest): Promise<string>;
/**
 * Forgets the app's remembered login, so that the next one creates a new user. Open rooms stay connected.
 * @param {{ app: string }} options
 * @returns {Promise<void>}
 */
export declare const logout: ({ app }: {
    app: string;
}) => Promise<void>;
