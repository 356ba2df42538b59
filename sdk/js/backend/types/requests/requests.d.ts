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
 * The most time that begun requests get at the end of a move or a stop, while the room's sessions wait. It follows the node's wait of
 * `finishWithin`.
 */
export declare const LAST_WAIT_MS = 3000;
/** The HTTP requests of one room. It runs their handlers as tasks of the room, and sends each response after its commit. */
export declare class RoomRequests {
    #private;
    /** @type {PostReceiver} */
    posts: PostReceiver;
    /** @param {RoomState} room @param {Router} router */
    constructor(room: RoomState, router: Router);
    /** The number of open requests. */
    get size(): number;
    /** Whether any open request has a real caller, unlike a wake, with which a node only asks to load the room. */
    get hasCaller(): boolean;
    /** The requests with posts that no handler has seen. */
    get waitingPosts(): Exchange[];
    /** Starts a request. Its handler is queued when the body has arrived. @param {Required<Frame>} frame @param {Join} join @param {RequestHead} head */
    open(frame: Required<Frame>, { roomName, userName, info }: Join, head: RequestHead): void;
    /** Reports whether a task is a request with an Idempotency-Key. @param {Task} task */
    isKeyed(task: Task): boolean;
    /** Waits for the requests that have begun, except for event streams. @param {number} ms */
    settle(ms: number): Promise<void>;
    /**
     * Waits up to `ms` for the requests that have begun, like `settle`. If the room has sessions or waiting requests, it gives up after
     * LAST_WAIT_MS.
     * @param {number} ms
     */
    settleForRelease(ms: number): Promise<void>;
    /** Answers the waiting wakes, which are a node's requests to load the room, with status 204. */
    answerWakes(): void;
    /** Closes the requests that no handler has seen with the code UNHANDLED, so that the node repeats them. */
    refuseWaiting(): void;
    /** Closes all open requests. */
    closeAll(): void;
    /** Closes all open and all later requests. */
    end(): void;
}
