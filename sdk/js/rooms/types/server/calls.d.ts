import type { Session } from "@trunkline/backend";
import type { Host } from "./host.js";
/** Answers a sync, or runs a call. The SDK passes each message once, and commits the reply with its effect. @param {Host} host @param {Session} session @param {Buffer} data */
export declare function receiveMessage(host: Host, session: Session, data: Buffer): Promise<void>;
