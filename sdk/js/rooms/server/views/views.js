import { SharedParts, entryOf } from "./shared-parts.js";

/** @typedef {Pick<import("@trunkline/backend").Session, "user" | "name" | "info">} User */
/**
 * Computes a user's view, given the previous one. `isPersonal` is false if the view function has not read the user's identity.
 * @typedef {(user: User, before: unknown) => { view: unknown, isPersonal: boolean }} Viewer
 */

/** From this many patches on, a client gets the whole view instead, if that is smaller. */
const MANY_PATCHES = 100;

/** Computes each client's view of one snapshot, and the update to it. A view that all users share is computed, compared and serialized once. */
export class Views {
  #compute;
  #parts = new SharedParts();
  /** @type {unknown} */
  #common;
  /** The updates that lead to the common view, keyed by the view that a client has. @type {Map<unknown, string>} */
  #updates = new Map();

  /** @param {Viewer} compute */
  constructor(compute) {
    this.#compute = compute;
  }

  /**
   * Returns a user's view, and the field of a message that updates the client to it, as JSON. The field is "" if nothing has changed.
   * @param {User} user @param {unknown} before undefined for none
   */
  next(user, before) {
    const view = this.viewOf(user, before), update = () => this.#updateOf(before, view);
    return { view, update: view === this.#common ? entryOf(this.#updates, before, update) : update() };
  }

  /** @param {User} user @param {unknown} before */
  viewOf(user, before) {
    if (this.#common !== undefined) return this.#common;
    const { view, isPersonal } = this.#compute(user, before);
    if (!isPersonal) this.#common = view;
    return view;
  }

  /** @param {unknown} before @param {unknown} view */
  #updateOf(before, view) {
    if (before === undefined) return `"view":${this.#parts.stringify(view)}`;
    const { text, count } = this.#parts.diff(before, view);
    if (!count) return "";
    const patches = `[${text}]`, whole = count >= MANY_PATCHES && this.#parts.stringify(view);
    return whole && whole.length < patches.length ? `"view":${whole}` : `"patches":${patches}`;
  }
}
