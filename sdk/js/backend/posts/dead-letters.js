// A dead letter is a failed post that no handler has taken. sdk/internal/posts/dead_letters.go is this file's twin.

/** @import { Post } from "./posts.js" */

/**
 * @typedef {object} DeadLetter
 * @property {number} number the post's counter
 * @property {number} time when the room made the post, in Unix milliseconds
 * @property {string} target
 * @property {string} [region]
 * @property {string} reason
 * @property {string} detail
 * @property {Buffer} data
 */

/** The limits of one room's dead letters, because each commit writes them all. */
const MAX_DEAD_LETTERS = 256;
const MAX_DEAD_BYTES = 128 << 10;
const MAX_DETAIL = 200;
/** How many letters an operator sees, and how many bytes of each. */
const MAX_LISTED = 20;
const MAX_PREVIEW = 256;

/** @param {Post} post @param {string} reason @param {string} detail @returns {DeadLetter} */
export function deadLetterOf({ counter, time, target, region, data }, reason, detail) {
  return { number: counter, time, target, ...region && { region }, reason, detail: detail.slice(0, MAX_DETAIL), data };
}

/**
 * Returns a new list that also has the letter, in the order of the numbers, or undefined if there is no space.
 * @param {DeadLetter[]} letters @param {DeadLetter} letter
 */
export function withDeadLetter(letters, letter) {
  const size = letters.reduce((sum, { data }) => sum + data.length, letter.data.length);
  if (letters.length >= MAX_DEAD_LETTERS || size > MAX_DEAD_BYTES) return undefined;
  return [...letters, letter].sort((a, b) => a.number - b.number);
}

/** Returns what an operator sees of a room's dead letters: a `wire.WaitingLetters`. @param {DeadLetter[]} letters */
export function describeDeadLetters(letters) {
  const list = letters.slice(0, MAX_LISTED).map((letter) => ({ ...letter, data: letter.data.toString("base64", 0, MAX_PREVIEW) }));
  return { count: letters.length, last: letters.at(-1)?.number ?? 0, list };
}
