import type { Culprit } from "./failure-log.js";
import type { RoomSnapshot } from "../store/inspect.js";
import type { Router } from "../router.js";
import type { Handler, TracedHandler } from "../handlers.js";
import type { Tunnel } from "../tunnel/tunnel.js";
export type Result = {
    /**
     * wire/check.go describes the outcomes
     */
    outcome: "stored" | "refused" | "hindered";
    /**
     * the first handler that has failed or refused the room
     */
    failed?: TracedHandler;
    /**
     * each distinct failure, oldest first
     */
    failures: Culprit[];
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
    /** Loads the copy, runs some ticks of each game loop, saves it and releases it. A failure skips the remaining ticks and the save. */
    run(mayTick?: boolean): Promise<Result>;
    /**
     * Is like `run`, but also calls the handler `dryRun`, and continues after any failure but that of `load`. After DRY_RUN_MS, it abandons
     * the copy without calling `release`, because the real room may have been loaded by the time that the copy continues.
     * @returns {Promise<Result>}
     */
    dryRun(mayTick?: boolean): Promise<Result>;
}
