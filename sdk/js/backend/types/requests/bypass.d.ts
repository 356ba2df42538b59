import type { Exchange } from "./exchange.js";
import type { Caller } from "./requests.js";
import type { RoomState } from "../room/room.js";
export type Responder = (request: Request, caller: Caller) => Response | Promise<Response>;
/** @import { Exchange } from "./exchange.js" */
/** @import { Caller } from "./requests.js" */
/** @import { RoomState } from "../room/room.js" */
/** @typedef {(request: Request, caller: Caller) => Response | Promise<Response>} Responder */
/** Implements the `whileWaiting` option of `room.fetch`: it answers servers' GET requests ahead of the room's queue. */
export declare class Bypass {
    #private;
    /** @param {RoomState} room @param {(exchange: Exchange) => boolean} take removes a request from the queue, if it may begin */
    constructor(room: RoomState, take: (exchange: Exchange) => boolean);
    /** @param {Exchange} exchange @param {Caller} caller @param {string} name */
    add(exchange: Exchange, caller: Caller, name: string): void;
    /** @param {Exchange} exchange */
    remove(exchange: Exchange): void;
    /** Passes requests to `responder` until the returned function is called. @param {Responder} responder */
    open(responder: Responder): () => undefined;
    advance(): void;
}
