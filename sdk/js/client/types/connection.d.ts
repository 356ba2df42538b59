import type { Frame } from "./codec.js";
import type { Pipe } from "./transport.js";
/** Exchanges frames over a pipe. It reassembles messages and closes if the node stops responding. */
export declare class Connection {
    #private;
    transport: "websocket" | "webtransport";
    /** The last round trip in milliseconds. */
    rtt: number;
    /** The shortest round trip so far. */
    leastRTT: number;
    /** The last message that heartbeats may acknowledge. */
    ackLimit: number;
    /**
     * @param {Pipe} pipe
     * @param {object} on
     * @param {(frame: Required<Frame>) => void} on.frame receives reassembled messages and all other frames except replies to heartbeats
     * @param {(why: { code: number, reason: string }) => void} on.end is called once
     * @param {() => number} on.backlog returns how many bytes the node may have to read before it can answer
     */
    constructor(pipe: Pipe, on: {
        frame: (frame: Required<Frame>) => void;
        end: (why: {
            code: number;
            reason: string;
        }) => void;
        backlog: () => number;
    });
    /**
     * Sends a frame. While several messages arrive together, the replies from the second one on share a write, which happens when the
     * running code returns. Any other frame leaves at once, because the program may compute or exit next.
     * @param {Frame} frame
     */
    send(frame: Frame): void;
    /** Sends a message, or drops it if it would have to wait. @param {Uint8Array} payload */
    sendUnreliable(payload: Uint8Array): void;
    /** Sends a heartbeat unless one is pending. */
    ping(): void;
    /** Asks the node whether the session could continue elsewhere without loss. It counts as a call of `wait`. */
    isMovable(): Promise<boolean>;
    /** Waits for `time` milliseconds, or until the connection ends, and returns whether it is open. Calls must not overlap. @param {number} time */
    wait(time: number): Promise<boolean>;
    /** Closes the connection without calling `on.end`. */
    leave(): void;
    /** @param {number} code @param {string} reason */
    end(code: number, reason: string): void;
}
