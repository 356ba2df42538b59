/** @import { FrameHeader, StreamStart } from "../../shared/realtime/protocol.js" */
import type { FrameHeader, StreamStart } from "../../shared/realtime/protocol.js";
/** Finds out how many of a client's inputs stand in the room's queue, and how long the input clock must pause to drain them. */
export declare class Backlog {
    #private;
    /** @param {StreamStart} settings @param {FrameHeader} header */
    observe({ tickEvery, inputsPerPacket }: StreamStart, { tick, applied, received }: FrameHeader): void;
    /** Returns how much of the elapsed time the clock must skip. @param {number} elapsed @param {number} newest the number of the client's last input */
    pause(elapsed: number, newest: number): number;
}
