import type { PostFailure } from "@trunkline/backend";
import type { Host } from "./host.js";
/** Reads `["method", argument, ...]`, and returns undefined for anything else. @param {string} text */
export declare function decodeUse(text: string): {
    method: string;
    args: any[];
} | undefined;
/** An exception asks the sender for another try. The SDK's own retry would reload the room. @param {Host} host @param {Buffer} data @param {string} from */
export declare function receivePost(host: Host, data: Buffer, from: string): Promise<void>;
/** After an exception, the room posts the failure to itself, so that it is tried again like a post. @param {Host} host @param {PostFailure} failure */
export declare function receiveFailure(host: Host, { target, data, reason, detail }: PostFailure): Promise<void>;
