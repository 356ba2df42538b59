import type { Frame } from "../codec.js";
import type { Router } from "../router.js";
import type { Tunnel } from "../tunnel/tunnel.js";
export type Answer = {
    code: number;
    user?: Buffer;
};
/** @import { Frame } from "../codec.js" */
/** @import { RoomState } from "./room.js" */
/** @import { Router } from "../router.js" */
/** @import { Tunnel } from "../tunnel/tunnel.js" */
/** @import { TracedHandler } from "../handlers.js" */
/** @typedef {{ code: number, user?: Buffer }} Answer the outcome and the body */
/** The kinds of the Trace frames in which the node asks for a rollout's check, and the backend answers. */
export declare const ASK_CHECK = 32;
/** @param {Router} router @param {Tunnel} tunnel @param {Required<Frame>} question */
export declare function answerCheck(router: Router, tunnel: Tunnel, { code: check, room: id, index, user }: Required<Frame>): void;
