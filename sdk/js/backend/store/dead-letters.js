// Stores dead letters as extra entries in a record's list of failed messages. The entries match no message, so an SDK of version 0.8.0
// opens the room and copies them into its own commits. sdk/store/dead_letters.go is the Go counterpart.

/** @import { DeadLetter } from "../posts/dead-letters.js" */
/** @import { StoredOutbox } from "../posts/posts.js" */
/** @import { Message } from "./store.js" */

/** The client ID of such an entry. Its number is 0, and its user is the letter in JSON. */
const CLIENT = Buffer.from("post dead letter").toString("hex");

/** @param {StoredOutbox} [outbox] @returns {Message[]} */
export function encodeDeadLetters(outbox) {
  const letters = outbox?.deadLetters ?? [];
  return letters.map((letter) => ({ client: CLIENT + JSON.stringify({ ...letter, data: letter.data.toString("base64") }), seq: 0 }));
}

/**
 * Moves the dead letters into a decoded outbox, and returns the other entries, which include any invalid letter.
 * @param {Message[]} failed @param {StoredOutbox} [outbox]
 */
export function cutDeadLetters(failed, outbox) {
  if (!outbox) return failed;
  const others = [];
  for (const entry of failed) {
    const letter = decodeEntry(entry);
    if (letter && letter.number <= outbox.lastCounter) (outbox.deadLetters ??= []).push(letter);
    else others.push(entry);
  }
  return others;
}

/** @param {Message} entry @returns {DeadLetter | undefined} */
function decodeEntry({ client, seq }) {
  if (seq || !client.startsWith(CLIENT)) return undefined;
  try {
    const letter = JSON.parse(client.slice(CLIENT.length));
    const isValid = letter.number > 0 && typeof letter.target === "string";
    return isValid ? { ...letter, data: Buffer.from(letter.data, "base64") } : undefined;
  } catch {
    return undefined;
  }
}
