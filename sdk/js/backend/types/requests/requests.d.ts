import { Bypass } from "./bypass.js";
import { Exchange } from "./exchange.js";
import { PostReceiver } from "../posts/receiver.js";
import type { Frame } from "../codec.js";
import type { Info, Join } from "../tunnel/bodies.js";
import type { RequestHead } from "./heads.js";
import type { RoomState, Task } from "../room/room.js";
import type { Router } from "../router.js";
export type Caller = {
    /**
     * the user's ID from the token. It is "" on a route with `--login server`, where the node checks no token
     */
    user: string;
    /**
     * the user's display name from the token
     */
    name: string;
    /**
     * whether the caller has the app's secret, as with `room.fetch` and `fetchRoom`. A user named "server" does not
     */
    server: boolean;
    /**
     * whether the caller asked for the room by its ID instead of a name, as in `Session.joinedByID`
     */
    joinedByID: boolean;
    info: Info;
};
/**
 * The longest wait for begun requests at the end of a move or a stop, if sessions or other requests are waiting for the room. It comes
 * after the node's own wait of `finishWithin`.
 */
export declare const LAST_WAIT_MS = 3000;
/** The HTTP requests of one room. It runs their handlers as tasks of the room, and sends each response after its commit. */
export declare class RoomRequests {
    #private;
    /** @type {PostReceiver} */
    posts: PostReceiver;
    /** @type {Bypass} */
    bypass: Bypass;
    /** @param {RoomState} room @param {Router} router */
    constructor(room: RoomState, router: Router);
    /** The number of open requests. */
    get size(): number;
    /** Whether any open request has a real caller, unlike a wake, with which a node only asks to load the room. */
    get hasCaller(): boolean;
    /** The waiting requests that carry a batch of posts, and that no handler has seen yet. */
    get waitingPosts(): Exchange[];
    /**
     * Opens a request's channel, and keeps the request waiting until its body has arrived, when its handler is queued. It closes the request
     * as UNHANDLED if the room or backend takes no more, answers 503 if too many wait, and passes a node's wake to `#wake`.
     * @param {Required<Frame>} frame @param {Join} join @param {RequestHead} head
     */
    open(frame: Required<Frame>, { roomName, userName, info }: Join, head: RequestHead): void;
    /** Reports whether a task is a request with an Idempotency-Key. @param {Task} task */
    isKeyed(task: Task): boolean;
    /** Waits at most `ms` until no response awaits a commit and all begun requests, except event streams, have ended. @param {number} ms */
    settle(ms: number): Promise<void>;
    /**
     * Waits up to `ms` until no response awaits a commit and all begun requests, except event streams, have ended. It checks every
     * LAST_WAIT_MS whether the room has sessions or waiting requests, and stops waiting if so.
     * @param {number} ms
     */
    settleForRelease(ms: number): Promise<void>;
    /** Answers the waiting wakes, which are a node's requests to load the room, with status 204. Operators' inquiries keep waiting. */
    answerWakes(): void;
    /** Closes the requests that no handler has seen with the code UNHANDLED, so that the node repeats them. */
    refuseWaiting(): void;
    /** Closes all open requests: the waiting ones with the code UNHANDLED, and the begun ones with UNDELIVERED. */
    closeAll(): void;
    /** Closes all open requests, the waiting ones as UNHANDLED and the begun ones as UNDELIVERED, and makes `open` refuse later ones. */
    end(): void;
}
