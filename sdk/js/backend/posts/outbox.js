import { withDeadLetter } from "./dead-letters.js";
/** @import { DeadLetter } from "./dead-letters.js" */
/** @import { Post, StoredOutbox } from "./posts.js" */

/** How many unsent posts one room may have, and how many bytes of data they may have together. */
const MAX_POSTS = 4096, MAX_BYTES = 1 << 20;

/** A room's unsent posts, as its next checkpoint will have them. sdk/internal/posts/outbox.go is its twin. */
export class Outbox {
  /** The unsent posts, in the order of their numbers. @type {Set<Post>} */
  #posts;
  /** The total size of the posts' data. */
  #bytes;
  /** The counter of the room's newest post, even if that was sent. */
  #lastCounter;
  /** Checkpoints share the array, so it is replaced and never modified. @type {DeadLetter[]} */
  #deadLetters;
  /** The cached result of `snapshot`. It is undefined after a change, and if the room has never posted. @type {StoredOutbox | undefined} */
  #snapshot;

  /** @param {StoredOutbox} [stored] */
  constructor(stored) {
    this.#posts = new Set(stored?.posts);
    this.#bytes = stored?.posts.reduce((sum, post) => sum + post.data.length, 0) ?? 0;
    this.#lastCounter = stored?.lastCounter ?? 0;
    this.#deadLetters = stored?.deadLetters ?? [];
    this.#snapshot = stored;
  }

  get size() {
    return this.#posts.size;
  }

  get lastCounter() {
    return this.#lastCounter;
  }

  /** @returns {readonly DeadLetter[]} */
  get deadLetters() {
    return this.#deadLetters;
  }

  /** Whether the outbox may yet send a post, so that a deleted room must keep its name and kind. */
  get needsSender() {
    return this.#posts.size > 0 || this.#deadLetters.length > 0;
  }

  get isHalfFull() {
    return !this.hasSpace(MAX_POSTS / 2, MAX_BYTES / 2);
  }

  /** @param {number} count @param {number} bytes the size of all their data */
  hasSpace(count, bytes) {
    return this.#posts.size + count <= MAX_POSTS && this.#bytes + bytes <= MAX_BYTES;
  }

  /**
   * Throws a QuotaExceededError if this many further posts would exceed the outbox's limit on posts or bytes.
   * @param {number} count @param {number} bytes the size of all their data
   */
  checkSpace(count, bytes) {
    if (this.hasSpace(count, bytes)) return;
    const problem = `the room has ${this.#posts.size} unsent posts with ${this.#bytes} bytes, and the limits are ${MAX_POSTS} and 1 MiB`;
    throw new DOMException(`post: ${problem}; post less, or see the log for a target that is unreachable`, "QuotaExceededError");
  }

  /**
   * Adds a post to the outbox, with the next counter and the current time. The caller must have checked that there is space.
   * @param {string} target @param {Buffer} data must not change afterwards @param {bigint} epoch @param {string} [region]
   */
  add(target, data, epoch, region) {
    this.#lastCounter++;
    this.#posts.add({ epoch, counter: this.#lastCounter, time: Date.now(), target, data, ...region && { region } });
    this.#bytes += data.length;
    this.#snapshot = undefined;
  }

  /** @param {Post} post */
  remove(post) {
    const wasUnsent = this.#posts.delete(post);
    if (!wasUnsent) return;
    this.#bytes -= post.data.length;
    this.#snapshot = undefined;
  }

  /** Keeps a dead letter, and reports whether there was space. @param {DeadLetter} letter */
  addDeadLetter(letter) {
    const letters = withDeadLetter(this.#deadLetters, letter);
    if (!letters) return false;
    this.#deadLetters = letters;
    this.#snapshot = undefined;
    return true;
  }

  /** @param {DeadLetter} letter */
  removeDeadLetter(letter) {
    this.#deadLetters = this.#deadLetters.filter((other) => other !== letter);
    this.#snapshot = undefined;
  }

  /**
   * Returns the unsent posts, the dead letters, the room's name and the last counter for a checkpoint, or undefined if the room has never posted. The result
   * stays the same object until the posts change.
   * @param {string} name the room's name, or "". The result has it only while `needsSender`
   */
  snapshot(name) {
    if (!this.#lastCounter) return undefined;
    this.#snapshot ??= {
      lastCounter: this.#lastCounter,
      name: this.needsSender ? name : "",
      posts: [...this.#posts],
      ...this.#deadLetters.length > 0 && { deadLetters: this.#deadLetters },
    };
    return this.#snapshot;
  }
}
