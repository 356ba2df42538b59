import type { Frame } from "./codec.js";
import type { Connection } from "./connection.js";
export type Gauge = {
    /**
     * the round trips of the last probes that have found the node ready
     */
    samples: number[];
    probedAt: number;
    answer?: Promise<any>;
    /**
     * a probe has found the node not ready
     */
    wasDown?: boolean;
};
/**
 * Returns a function with which one session searches for a nearer node. It probes the other nodes in rounds, and calls `move` once the
 * nearest has been ready for enough rounds in a row. Their number doubles after a move that failed or did not last. The search ends when
 * the connection closes, its round trip is below NEAR, or after SEARCH, or LONG_SEARCH if the client has had a nearer node.
 * @param {(string | string[]) & { nearest?: unknown }} nodes a list from `auto` has `nearest`, and grows later
 * @param {(node: string) => Promise<void>} move tries to replace the current connection
 * @returns {(connection: Connection, own: string) => Promise<void>} looks for a nearer node than `own` while the connection lasts
 */
export declare function seeker(nodes: (string | string[]) & {
    nearest?: unknown;
}, move: (node: string) => Promise<void>): (connection: Connection, own: string) => Promise<void>;
/**
 * Measures a new connection, and resolves with whether `next` is nearer than `current`, and can replace it without loss. It resolves
 * with false at a gap, a go-away or a close, after SAMPLES answers that are not nearer, and after TRIAL.
 * @param {Connection} next @param {Connection} current @param {Frame[]} frames gets the frames of `next` meanwhile
 */
export declare function passesTrial(next: Connection, current: Connection, frames: Frame[]): Promise<boolean>;
