import type { Session } from "@trunkline/backend";
import type { Up } from "../shared/protocol.js";
import type { Host } from "./host.js";
/** @param {unknown} life */
export declare const isFirstLife: (life: unknown) => boolean;
/**
 * Keeps a missing room out of the store until it is created, and reports whether the room may succeed a deleted one. Call it during the load.
 * @param {Host} host
 */
export declare function storeOnceCreated({ room, record }: Host): boolean;
/**
 * Takes a message that was meant for an earlier, unstored load of the room, and returns the messages to handle now. Calls are held
 * until the session's sync.
 * @param {Session} session @param {Up} message @param {number} size
 */
export declare function resumeFirstLife(session: Session, message: Up, size: number): Up[];
