/** @import { Log } from "./backend.js" */
import type { Log } from "./backend.js";
/** One kind of warning that many rooms may cause at once. It lets one line pass per interval, and counts the rest. */
export declare class LimitedWarning {
    #private;
    /** @param {Log} log */
    constructor(log: Log);
    /** @param {string} line */
    warn(line: string): void;
}
