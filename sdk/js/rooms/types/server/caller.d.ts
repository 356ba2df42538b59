export type CallerInfo = {
    /**
     * the region of the node to which the client is connected, or "" if it is unknown
     */
    region: string;
};
/**
 * Returns the client whose call, join or view is running, also after an `await`. `claims` is the `data` of its token, or an empty object.
 * Other functions, such as a post's method, `leave`, `alarm` and `tick`, have no client, so their `region` is "" and their `claims` are
 * empty. It throws outside a room's function.
 * @template {object} [Claims=Record<string, any>]
 * @returns {CallerInfo & { readonly claims: Partial<Claims> }}
 */
export declare function caller<Claims extends object = Record<string, any>>(): CallerInfo & {
    readonly claims: Partial<Claims>;
};
/**
 * Returns the version of the client whose call, input, join or view is running, from the class's `static oldestClient` up to its `version`.
 * In all other functions, it is the class's `version`. A view that uses it is still computed only once for each version.
 * It throws outside a room's function.
 * @returns {number}
 */
export declare function clientVersion(): number;
/**
 * Reports whether a view is being computed for a spectator. A view that returns without reading `this.user` is computed once for all
 * spectators. It throws outside a room's function.
 * @returns {boolean}
 */
export declare function isSpectator(): boolean;
/**
 * Removes a user from the room, together with the running function's changes. The user's `leave` runs, and all of that user's tabs are
 * closed with a refusal. A user who returns goes through `join`, so keep bans in the state. A spectator's tabs are closed too.
 * If the backend crashes before it has closed the tabs, they rejoin.
 * @param {string} user
 * @param {string} [code] of the refusal, as for `refuse`
 */
export declare function kick(user: string, code?: string): void;
