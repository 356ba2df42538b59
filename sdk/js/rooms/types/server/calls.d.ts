import type { Session } from "@trunkline/backend";
import type { Host } from "./host.js";
/** Reports whether a message is an unsaved call, or a confirmation, whose effect can wait for any later commit. @param {Host} host @param {Buffer} data */
export declare function needsNoCommit(host: Host, data: Buffer): boolean;
/**
 * Drops the replies that a page's message confirms. It then answers a sync with the view and the stored replies, or runs a call and stores
 * and publishes its reply. It throws a CloseError for a message that is invalid or meant for a deleted room of the same name. The SDK
 * passes each message once, and commits the reply with its effect.
 * @param {Host} host @param {Session} session @param {Buffer} data
 */
export declare function receiveMessage(host: Host, session: Session, data: Buffer): Promise<void>;
