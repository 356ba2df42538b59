import type { Log } from "./backend.js";
/** @param {string} text */
export declare function escapeControls(text: string): string;
/**
 * Wraps a logger so that every message and exception is escaped. The message stays the first argument.
 * @param {Log} log @returns {Log}
 */
export declare function safeLog(log: Log): Log;
