import type { Frame } from "./codec.js";
import type { Connection } from "./connection.js";
export type Visit = {
    connection: Connection;
    node: string;
    began: number;
};
/** Decides when one session moves, and where to. */
export declare class Homing {
    #private;
    /**
     * @param {string | string[]} nodes `auto` adds to its list later
     * @param {(node: string) => Promise<void>} move tries to replace the current connection
     */
    constructor(nodes: string | string[], move: (node: string) => Promise<void>);
    /** Looks for a nearer node while a connection lasts. @param {Connection} connection @param {string} own its node */
    watch(connection: Connection, own: string): Promise<void>;
}
/** Holds back the frames of a second connection until it is known to be able to replace the first without loss. */
export declare class Trial {
    /** @type {Required<Frame>[]} */
    frames: Required<Frame>[];
    /** @param {Required<Frame>} frame */
    hold(frame: Required<Frame>): void;
    /** Resolves with whether `next` is nearer than `current`, and has the session. @param {Connection} next @param {Connection} current */
    passes(next: Connection, current: Connection): Promise<boolean>;
}
