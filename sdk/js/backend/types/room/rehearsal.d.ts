import type { RoomSnapshot } from "../store/inspect.js";
import type { Router } from "../router.js";
import type { Handler, TracedHandler } from "../handlers.js";
import type { Tunnel } from "../tunnel/tunnel.js";
export type Failure = {
    handler: TracedHandler;
    outcome: "stored" | "refused" | "hindered";
};
export type OnFailure = (handler: Handler, error: unknown) => void;
/**
 * Runs `load`, some ticks, `save` and `release` on a copy of a stored room. The copy has the epoch 0 and a router of its own, and is
 * like a room whose tunnel is down. It commits nothing, and its alarm, posts and messages stay in memory. It may read other rooms.
 */
export declare class Rehearsal {
    #private;
    /** @param {Router} original @param {Tunnel} tunnel @param {bigint} id @param {RoomSnapshot} snapshot */
    constructor(original: Router, tunnel: Tunnel, id: bigint, { name, kind, content, alarm }: RoomSnapshot);
    /**
     * Loads the copy, runs some ticks of each game loop, saves it and releases it. A failure skips the remaining ticks and the save. It
     * resolves with the first failure before the release, or with undefined.
     */
    run(): Promise<Failure | undefined>;
}
