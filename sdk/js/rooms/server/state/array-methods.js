// Through a proxy, an array method calls up to three traps for each item, and creates a proxy for each item that it only moves. These
// versions run the native method on the node's content instead.

/** @import { DraftNode } from "./draft-node.js" */
/** @typedef {(node: DraftNode, native: Function, args: any[]) => unknown} Method */

/** Calls a native method whose callback gets each item. @type {Method} */
function visit(node, native, [callback, self]) {
  return native.call(node.ownContent(), (/** @type {unknown} */ slot, /** @type {number} */ i) => callback.call(self, node.read(slot, i), i, node.proxy));
}

/** Returns the items that a callback has accepted. @param {DraftNode} node @param {Function} native @param {any[]} args */
function select(node, native, [callback, self]) {
  /** @type {unknown[]} */
  const accepted = [];
  native.call(node.ownContent(), (/** @type {unknown} */ slot, /** @type {number} */ i) => {
    const item = node.read(slot, i);
    return callback.call(self, item, i, node.proxy) && accepted.push(item);
  });
  return accepted;
}

/** @type {Method} */
function reduce(node, native, args) {
  const [callback, first] = args;
  if (args.length < 2 || typeof callback !== "function") return native.apply(node.proxy, args);
  /** @param {unknown} result @param {unknown} slot @param {number} i */
  const add = (result, slot, i) => callback(result, node.read(slot, i), i, node.proxy);
  return native.call(node.ownContent(), add, first);
}

/** @type {Method} */
const insert = (node, native, items) => {
  const content = node.writableContent(), start = native === Array.prototype.push ? content.length : 0;
  node.hasShifted ||= native === Array.prototype.unshift;
  return native.apply(content, items.map((item, i) => node.accept(item, start + i)));
};

/** @type {Method} */
function remove(node, native) {
  const content = node.writableContent();
  node.hasShifted ||= native === Array.prototype.shift;
  return node.release(native.call(content), native === Array.prototype.pop ? content.length : 0);
}

/** @type {Method} */
function splice(node, native, args) {
  const content = node.writableContent(), index = Math.trunc(args[0]) || 0;
  const start = index < 0 ? Math.max(content.length + index, 0) : Math.min(index, content.length);
  node.hasShifted = true;
  /** @type {unknown[]} */
  const removed = native.apply(content, args.map((arg, i) => i < 2 ? arg : node.accept(arg, start + i - 2)));
  return removed.map((slot, i) => node.release(slot, start + i));
}

/** Unlike a generator, it can continue after a `break`, as an array's iterator does. */
class ItemIterator {
  #node;
  #index = 0;

  /** @param {DraftNode} node */
  constructor(node) {
    this.#node = node;
  }

  next() {
    const content = this.#node.ownContent(), i = this.#index++;
    if (i < content.length) return { value: this.#node.read(content[i], i), done: false };
    this.#index = Infinity;
    return { value: undefined, done: true };
  }
}
Object.setPrototypeOf(ItemIterator.prototype, Object.getPrototypeOf([].values()));

/**
 * Returns the replacement of each native method that has one. The arguments break an import cycle.
 * @param {(object: unknown) => DraftNode | undefined} nodeOf @param {(slot: unknown) => unknown} unmark returns the object of an Added
 * @returns {Map<unknown, Function>}
 */
export function fasterMethodsOf(nodeOf, unmark) {
  /** @type {Method} */
  function search(node, native, [wanted, ...rest]) {
    if (typeof wanted !== "object" || !wanted) return native.call(node.content, wanted, ...rest);
    const content = node.ownContent(), wantedNode = nodeOf(wanted);
    if (wantedNode?.draft !== node.draft) return native.call(content.map(unmark), wanted, ...rest);
    if (!node.draft.aliased?.has(wantedNode.base)) return native.call(content, wantedNode, ...rest);
    // The function may have read the object from its other place.
    return native.call(content.map((/** @type {unknown} */ slot) => slot === wantedNode.base ? wantedNode : slot), wantedNode, ...rest);
  }

  /** @type {Record<string, Method>} */
  const methods = {
    forEach: visit, map: visit, flatMap: visit, some: visit, every: visit, findIndex: visit, findLastIndex: visit,
    filter: (node, _, args) => select(node, Array.prototype.forEach, args),
    find: (node, native, args) => select(node, native, args)[0],
    findLast: (node, native, args) => select(node, native, args)[0],
    reduce, reduceRight: reduce,
    includes: search, indexOf: search, lastIndexOf: search,
    push: insert, unshift: insert, pop: remove, shift: remove, splice,
    values: (node) => new ItemIterator(node),
  };

  return new Map(Object.entries(methods).map(([name, method]) => {
    const native = Reflect.get(Array.prototype, name), { [name]: replacement } = {
      /** @param {unknown[]} args */
      [name](...args) {
        const node = nodeOf(this);
        return node && !node.isLocked && Array.isArray(node.base) ? method(node, native, args) : native.apply(this, args);
      },
    };
    return [native, Object.freeze(replacement)]; // a client's key can lead to it
  }));
}
