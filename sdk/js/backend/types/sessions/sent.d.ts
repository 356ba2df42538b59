import { Queue } from "../collections/queue.js";
/** Numbers a session's reliable messages, and keeps them until the client has received them. */
export declare class SentMessages {
    #private;
    /** The number of the last message. */
    last: number;
    /** The number of the last acknowledged message. */
    acked: number;
    /** The newest messages, oldest first. All recipients of a broadcast share its bytes. @type {Queue<Uint8Array>} */
    kept: Queue<Uint8Array>;
    /** The number of the oldest kept message, or of the next message if none is kept. */
    get first(): number;
    /** Drops all messages and continues at a random number. A client's count from before then fits no message, so the node reports a gap. */
    renumber(): void;
    /** Adds a message, and drops the oldest ones while the size exceeds `limit`. @param {Uint8Array} payload @param {number} limit */
    add(payload: Uint8Array, limit: number): void;
    /** Drops the messages up to `seq`. @param {number} seq */
    ack(seq: number): void;
}
