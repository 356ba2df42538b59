// Stores the regions of unsent posts as extra entries in a record's list of failed messages. The entries match no message, so an SDK of
// version 0.6.0 opens the room and ignores them. sdk/store/post_regions.go is the Go counterpart.

import { MAX_REGION } from "../checks.js";
/** @import { StoredOutbox } from "../posts/posts.js" */
/** @import { Message } from "./store.js" */

/** The client ID of such an entry. Its number is 0, and its user is the post's counter, a space and the region. */
const CLIENT = Buffer.from("region of a post").toString("hex");

/** @param {Message} message */
const isEntry = ({ client, seq }) => !seq && client.startsWith(CLIENT);

/** @param {StoredOutbox} [outbox] @returns {Message[]} */
export function encodePostRegions(outbox) {
  return outbox?.posts.filter((post) => post.region).map(({ counter, region }) => ({ client: `${CLIENT}${counter} ${region}`, seq: 0 })) ?? [];
}

/**
 * Sets the regions of a decoded outbox's posts, and returns the real failed messages. An older SDK copies the entries into its own commits,
 * so some may belong to posts that were already sent.
 * @param {Message[]} failed @param {StoredOutbox} [outbox]
 */
export function cutPostRegions(failed, outbox) {
  /** @type {Map<string, string>} */
  const regions = new Map();
  for (const { client } of failed.filter(isEntry)) {
    const [counter, ...words] = client.slice(CLIENT.length).split(" ");
    regions.set(counter, words.join(" "));
  }
  if (!regions.size) return failed;

  for (const post of outbox?.posts ?? []) {
    const region = regions.get(String(post.counter));
    if (region && Buffer.byteLength(region) <= MAX_REGION) post.region = region;
  }
  return failed.filter((message) => !isEntry(message));
}
