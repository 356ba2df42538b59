import { CloseError } from "../checks.js";
import { Reply } from "../requests/reply.js";
import type { Exchange } from "../requests/exchange.js";
import type { Batch, SenderInfo } from "./posts.js";
import type { RoomState } from "../room/room.js";
import type { Router } from "../router.js";
export type Delivery = {
    batch: Batch;
    sender: SenderInfo;
    /**
     * how many of its first posts are done
     */
    finished: number;
    exchange: Exchange;
    /**
     * the ID under which the node knows the sender
     */
    client: Uint8Array;
    /**
     * sends the response after the commit
     */
    answer: (reply: Reply) => void;
};
export type Verdict = {
    outcome?: number;
    detail?: string;
    hasThrown?: boolean;
};
/**
 * Passes the posts that reach a room to its handler, skips duplicates, and answers the sender with the outcome. sdk/post_receiver.go is
 * its twin.
 */
export declare class PostReceiver {
    #private;
    /** @param {RoomState} room @param {Router} router */
    constructor(room: RoomState, router: Router);
    /**
     * Decodes the batch of posts in a request and handles its first post. It answers 400 for a damaged batch, and 501 if there is no store
     * or no handler `post`. Only a task of the room may call it.
     * @param {Exchange} exchange @param {Uint8Array} client @param {Delivery["answer"]} answer
     */
    receive(exchange: Exchange, client: Uint8Array, answer: Delivery["answer"]): Promise<void>;
    /**
     * Answers the batches that wait for a room which is not loaded, using only the room's stored list of senders. It waits up to BODY_WAIT_MS
     * for their bodies, confirms duplicates, and with a final `refusal` refuses the first new post. It does nothing for a temporary refusal.
     * Only the target knows which posts it has handled, so a bare refusal would leave their sender in doubt.
     * @param {CloseError} [refusal] absent for a room that may still load, whose new posts go on waiting
     */
    answerUnloaded(refusal?: CloseError): Promise<void>;
}
