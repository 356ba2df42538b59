import type { Post } from "./posts.js";
export type DeadLetter = {
    /**
     * the post's counter
     */
    number: number;
    /**
     * when the room made the post, in Unix milliseconds
     */
    time: number;
    target: string;
    region?: string;
    reason: string;
    detail: string;
    data: Buffer;
};
/** @param {Post} post @param {string} reason @param {string} detail @returns {DeadLetter} */
export declare function deadLetterOf({ counter, time, target, region, data }: Post, reason: string, detail: string): DeadLetter;
/**
 * Returns a new list that also has the letter, in the order of the numbers, or undefined if there is no space.
 * @param {DeadLetter[]} letters @param {DeadLetter} letter
 */
export declare function withDeadLetter(letters: DeadLetter[], letter: DeadLetter): DeadLetter[] | undefined;
/** Returns what an operator sees of a room's dead letters: a `wire.WaitingLetters`. @param {DeadLetter[]} letters */
export declare function describeDeadLetters(letters: DeadLetter[]): {
    count: number;
    last: number;
    list: {
        number: number;
        time: number;
        target: string;
        region?: string;
        reason: string;
        detail: string;
        data: string;
    }[];
};
