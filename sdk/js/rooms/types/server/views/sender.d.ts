/** @import { Session } from "@trunkline/backend" */
/** @import { Down } from "../../shared/protocol.js" */
import type { Session } from "@trunkline/backend";
import type { Down } from "../../shared/protocol.js";
/** Returns a message's fields as JSON, without the braces. @param {Down} message */
export declare const fieldsOf: (message: Down) => string;
/** Sends the messages of one round. Consecutive sessions often get the same message, and then share its encoding to bytes. */
export declare class Sender {
    #private;
    /** Sends a message unless it is empty. @param {Session} session @param {string[]} fields each is JSON without braces, or "" */
    send(session: Session, fields: string[]): void;
}
