// The state and the call that every server implements. workerd loads this file too, so it imports nothing.

/** The approximate size of an item as JSON, in bytes. */
export const ITEM_SIZE = 100;

/** @typedef {{ count: number, items: { id: number, hits: number, text: string }[] }} State */

/** @param {number} length @returns {State["items"]} */
export const newItems = (length) => Array.from({ length }, (_, id) => ({ id, hits: 0, text: "x".repeat(70) }));

/** @param {State} state @param {number} id */
export function hit(state, id) {
  state.items[id].hits++;
  return ++state.count;
}
