import type { Frame } from "../codec.js";
import type { RequestHead } from "./heads.js";
import type { Reply } from "./reply.js";
import type { Uplink } from "../tunnel/uplink.js";
/** @import { Frame } from "../codec.js" */
/** @import { RequestHead } from "./heads.js" */
/** @import { Reply } from "./reply.js" */
/** @import { Uplink } from "../tunnel/uplink.js" */
/** The codes that end a request. After UNHANDLED the node repeats any request, and after UNDELIVERED only one that is safe to repeat. */
export declare const UNHANDLED = 998, UNDELIVERED = 4409;
export type ExchangeEvents = {
    maxBody: number;
    /**
     * runs when the request's body is complete
     */
    arrived: (exchange: Exchange) => void;
    /**
     * runs once, when either side has closed the channel
     */
    ended: (exchange: Exchange) => void;
    /**
     * reports an error of the response's body
     */
    failed: (error: unknown) => void;
};
/**
 * @typedef {object} ExchangeEvents
 * @property {number} maxBody
 * @property {(exchange: Exchange) => void} arrived runs when the request's body is complete
 * @property {(exchange: Exchange) => void} ended runs once, when either side has closed the channel
 * @property {(error: unknown) => void} failed reports an error of the response's body
 */
/** The channel of one HTTP request. It receives the body, and sends the response as fast as the client reads it. */
export declare class Exchange {
    #private;
    uplink: Uplink;
    head: RequestHead;
    id: number;
    ended: boolean;
    /** Keeps the handler's Request alive, because it follows its signal only while something refers to it. @type {Request | undefined} */
    request: Request | undefined;
    /** @type {Reply | undefined} */
    reply: Reply | undefined;
    /** @param {Uplink} uplink @param {number} id @param {RequestHead} head @param {ExchangeEvents} events */
    constructor(uplink: Uplink, id: number, head: RequestHead, events: ExchangeEvents);
    /** An AbortSignal that aborts if the exchange ends before its response is complete. */
    get signal(): AbortSignal;
    /**
     * Dispatches a frame of the request's channel: Data adds to the request's body, Ack opens the response's window, and Close removes the
     * channel and ends the exchange. The channel outlives its room, until the node has closed it too.
     * @param {Required<Frame>} frame
     */
    handle(frame: Required<Frame>): void;
    /** The request's body. It is undefined until it has arrived, and after `takeBody`. */
    get body(): Buffer | undefined;
    /** Returns the request's body, or an empty buffer if there is none. It drops the body, and frees it in the tunnel's flow control. */
    takeBody(): Buffer;
    /** Stores the response for `send`, or cancels its body if the exchange has ended, and returns the exchange. @param {Reply} reply */
    prepare(reply: Reply): this;
    /**
     * Sends the prepared response, streams the rest of its body if there is any, and then closes the channel. The head, and a whole body,
     * are queued before the call returns. If the stream fails, it closes the channel as BROKEN. It does nothing if the exchange has ended.
     */
    send(): void;
    /**
     * Ends the exchange: it sends a Close frame after the queued messages, drops the request's body, and calls the callback `ended`. Unless
     * the code is COMPLETE, it also aborts the signal and cancels the response. Only the first call has an effect.
     * @param {number} code
     */
    close(code: number): void;
}
