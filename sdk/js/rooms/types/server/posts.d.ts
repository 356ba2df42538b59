import type { PostFailure } from "@trunkline/backend";
import type { Host } from "./host.js";
/** Reads `["method", argument, ...]`, and returns undefined for anything else. @param {string} text */
export declare function decodeUse(text: string): {
    method: string;
    args: any[];
} | undefined;
/**
 * Runs the method that a post names. If the method throws, the sender is asked to retry, because the SDK's own retry would reload the room.
 * @param {Host} host @param {Buffer} data @param {string} from
 */
export declare function receivePost(host: Host, data: Buffer, from: string): Promise<void>;
/**
 * Runs the room's `postFailed`. If that throws, the room posts the failure to itself, so that it is retried like any other post.
 * @param {Host} host @param {PostFailure} failure
 */
export declare function receiveFailure(host: Host, { target, data, reason, detail }: PostFailure): Promise<void>;
