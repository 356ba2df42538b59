/** @import { Expectation, Link } from "./link.js" */

/** The pools that have links in use. @type {Set<LinkPool>} */
const activePools = new Set();

/** Reference-counted links to one game object's rooms of one kind. Hooks and stores share them, while each handle has its own link. */
export class LinkPool {
  #makeLink;
  #identity;
  /** @type {Map<string, { link: Link, references: number }>} */
  #entries = new Map();

  /** @param {(id: string) => Link} makeLink @param {Expectation} expected @param {() => string | undefined} identity identifies the cluster, app, user and kind */
  constructor(makeLink, expected, identity) {
    this.expected = expected;
    this.#makeLink = makeLink;
    this.#identity = identity;
  }

  /** Returns the link that `acquire` would reuse, without side effects. @param {string} id */
  peek(id) {
    const link = this.#entries.get(id)?.link;
    return link?.isClosing ? undefined : link;
  }

  /** Returns an open link, and a function that must be called once to release it. A closed link is never reused. @param {string} id */
  acquire(id) {
    const entry = this.peek(id) && this.#entries.get(id) || { link: this.#makeLink(id), references: 0 };
    entry.link.open();
    entry.references++;
    this.#entries.set(id, entry);
    activePools.add(this);

    const release = () => {
      if (--entry.references) return;
      if (this.#entries.get(id) === entry) this.#entries.delete(id);
      if (!this.#entries.size) activePools.delete(this);
      this.#close(id, entry.link);
    };
    return { link: entry.link, release };
  }

  /** Reports whether another pool joins the same rooms as the same user, as after a hot reload has rerun `connect`. @param {LinkPool} other */
  isEquivalent(other) {
    return other !== this && this.#identity() !== undefined && other.#identity() === this.#identity();
  }

  /** Closes a link, but waits if its replacement is still joining, so that the user stays online. @param {string} id @param {Link} link */
  #close(id, link) {
    const replacement = [...activePools].find((pool) => pool.peek(id) && this.isEquivalent(pool))?.peek(id);
    if (!replacement) return void link.close();

    // If the replacement closes first, another may have replaced it in turn.
    replacement.joined.then(() => link.close(), () => replacement.isClosing ? this.#close(id, link) : link.close());
  }
}
