/** Reports whether an error comes from pg's `query_timeout`, which has no code. @param {any} error */
export declare const isTimeout: (error: any) => boolean;
/**
 * Marks the statement that failed with this error for cancellation, if it timed out. Never cancel a statement whose result is still
 * awaited: a canceled wait for a standby reports success.
 * @param {any} error
 */
export declare function abandon(error: any): void;
/**
 * Handles a Pool's `release` event. It delays the end of a connection that has timed out, because PgBouncer forwards a cancel request
 * only for a connected client.
 * @param {any} error @param {any} client
 */
export declare function cancelIfAbandoned(error: any, client: any): void;
