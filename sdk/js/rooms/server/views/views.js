import { diff } from "../../shared/patch.js";
/** @import { Down } from "../../shared/protocol.js" */

/** @typedef {Pick<import("@trunkline/backend").Session, "user" | "name" | "info">} User */
/**
 * Computes a user's view, given the previous one. `isPersonal` is false if the view function has not read the user's identity.
 * @typedef {(user: User, before: unknown) => { view: unknown, isPersonal: boolean }} Viewer
 */

/** From this many patches on, a page gets the whole view instead, if that is smaller. */
const MANY_PATCHES = 100;

/** Computes each page's view of one snapshot, and the update to it. A view that all users share is computed and compared only once. */
export class Views {
  #compute;
  /** @type {unknown} */
  #common;
  /** The updates that lead to the common view, keyed by the view that a page has. @type {Map<unknown, Down>} */
  #updates = new Map();

  /** @param {Viewer} compute */
  constructor(compute) {
    this.#compute = compute;
  }

  /** Returns a user's view, and the message that updates the page to it. @param {User} user @param {unknown} before undefined for none */
  next(user, before) {
    if (this.#common === undefined) {
      const { view, isPersonal } = this.#compute(user, before);
      if (isPersonal) return { view, update: updateOf(before, view) };
      this.#common = view;
    }
    const update = this.#updates.get(before) ?? updateOf(before, this.#common);
    this.#updates.set(before, update);
    return { view: this.#common, update };
  }
}

/** @param {unknown} before @param {unknown} view @returns {Down} */
function updateOf(before, view) {
  if (before === undefined) return { view };
  const patches = diff(before, view);
  if (patches.length >= MANY_PATCHES && JSON.stringify(patches).length > JSON.stringify(view).length) return { view };
  return patches.length ? { patches } : {};
}
