import { Transform } from "node:stream";
/** The regions that a test has given to its players. All tests share one node, so the kit rewrites that node's Open frames. */
export declare class PlayerRegions {
    #private;
    /** @param {Buffer} client @param {string} region */
    set(client: Buffer, region: string): void;
    /** Returns a stream that copies the node's side of one tunnel, and replaces the regions of the players. */
    rewriter(): Transform;
}
