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
 * Decides when one session moves, and where to.
 * @param {(string | string[]) & { nearest?: unknown }} nodes a list from `auto` has `nearest`, and grows later
 * @param {(node: string) => Promise<void>} move tries to replace the current connection
 * @returns {(connection: Connection, own: string) => Promise<void>} looks for a nearer node than `own` while the connection lasts
 */
export declare function seeker(nodes: (string | string[]) & {
    nearest?: unknown;
}, move: (node: string) => Promise<void>): (connection: Connection, own: string) => Promise<void>;
/**
 * Resolves with whether `next` is nearer than `current`, and can replace it without loss.
 * @param {Connection} next @param {Connection} current @param {Frame[]} frames gets the frames of `next` meanwhile
 */
export declare function passesTrial(next: Connection, current: Connection, frames: Frame[]): Promise<boolean>;
