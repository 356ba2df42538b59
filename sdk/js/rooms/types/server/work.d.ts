import type { Host } from "./host.js";
import type { Moment } from "./run.js";
import type { CheckedDefinition, SavedTask } from "./task.js";
export type WorkEnd = {
    value: unknown;
} | {
    error: unknown;
    isFinal: boolean;
};
/**
 * Resolves when the work ends, and never rejects.
 * @param {Host} host @param {Moment} moment a committed one @param {SavedTask} task @param {AbortSignal} signal
 * @param {CheckedDefinition} definition
 * @returns {Promise<WorkEnd>}
 */
export declare function runWork(host: Host, moment: Moment, { id, name, input, runs }: SavedTask, signal: AbortSignal, { work }: CheckedDefinition): Promise<WorkEnd>;
