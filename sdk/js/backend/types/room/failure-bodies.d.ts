import type { TracedHandler } from "../handlers.js";
import type { Culprit, Entry } from "./failure-log.js";
/** Appends the first failures to a body, as many as fit. @param {(Culprit & Partial<Entry>)[]} failures */
export declare function encodeFailures(failures: (Culprit & Partial<Entry>)[], body?: Buffer): Buffer;
/** @param {string} name the room's @param {TracedHandler} [failed] @param {Culprit[]} [failures] */
export declare function encodeDryRun(name: string, failed?: TracedHandler, failures?: Culprit[]): Buffer;
