import type { PostFailure } from "@trunkline/backend";
import type { Host } from "./host.js";
/** Parses the JSON `["method", argument, ...]` into `{ method, args }`, and returns undefined for anything else. @param {string} text */
export declare function decodeUse(text: string): {
    method: string;
    args: any[];
} | undefined;
/** Returns a post's method and arguments. A post to plain handlers has no method, and its text is the argument. @param {Buffer} data */
export declare const describePost: (data: Buffer) => {
    method: string;
    args: any[];
};
/**
 * Runs the method that a post names, and rejects a post that is malformed or refused. If the method throws or the room is being deleted,
 * the sender is asked to retry. The exception is only reported, because the SDK's own retry would reload the room. A post of `postFailed`
 * from the room itself runs that hook again, and a deleted room only reports it as lost.
 * @param {Host} host @param {Buffer} data @param {string} from
 */
export declare function receivePost(host: Host, data: Buffer, from: string): Promise<void>;
/**
 * Runs the room's `postFailed`. If that throws, the room reports the exception and posts the failure to itself, so that it is retried like
 * any other post. A deleted room only reports the loss.
 * @param {Host} host @param {PostFailure} failure
 */
export declare function receiveFailure(host: Host, { target, data, reason, detail }: PostFailure): Promise<void>;
