import { step } from "../../shared/json.js";
import { AddedObjects } from "./added-objects.js";
import { Added, DraftNode } from "./draft-node.js";
import { Sealer } from "./seal.js";
/** @import { BuiltinWatch } from "./prototype-pollution.js" */

/** One function's writable state. DraftNodes cover the parts that the room already had, and AddedObjects those that the function adds. */
export class Draft {
  /** Wraps the state, so that a function can also replace it. */
  #root;
  /** @type {Sealer | undefined} */
  #sealer;
  /** The state that the function has assigned. @type {{ object: object, proxy: object } | undefined} */
  #replacement;

  /** @param {object} before @param {symbol} room @param {BuiltinWatch} builtins @param {(topic: string, warning: string) => void} warn */
  constructor(before, room, builtins, warn) {
    this.room = room;
    this.builtins = builtins;
    this.warn = warn;
    /** @type {AddedObjects} */
    this.added = new AddedObjects(this);
    this.#root = new DraftNode(this, { state: before });
    this.#root.ownContent();
  }

  /** @type {object} */
  get state() {
    const slot = this.#root.content.state, state = this.#root.read(slot, "state");
    if (!(slot instanceof Added) || Object.isFrozen(state)) return state;
    if (!this.#replacement || this.#replacement.object !== state) this.#replacement = { object: state, proxy: this.#watch(state) };
    return this.#replacement.proxy;
  }

  set state(state) {
    this.#root.set(undefined, "state", state);
  }

  /**
   * Returns the frozen state, which is the same object if nothing has changed. It throws if JSON cannot hold the state.
   * The draft stays usable, because a timer that has kept a part of it would otherwise throw, and end the process.
   */
  finish() {
    this.#sealer = new Sealer(this);
    return this.#sealer.seal(this.#root.content.state);
  }

  /** Returns the paths of the frozen objects that the function has added. Call it only after the function has failed. */
  findFrozen() {
    try {
      if (!this.#sealer) this.finish();
    } catch { /* the function's own error matters more */ }
    return this.#sealer?.frozenPaths ?? [];
  }

  /** Returns a proxy for a state that the function has assigned, so that the objects in its fields are tracked as usual. @param {object} state */
  #watch(state) {
    const { added } = this, pathTo = (/** @type {string | symbol} */ key) => () => `state${step(String(key))}`;
    const proxy = new Proxy(state, {
      get(target, key) {
        const value = Reflect.get(target, key);
        return typeof value === "object" && value ? added.read(value, pathTo(key)) : value;
      },
      set: (target, key, value) => added.isOver || Reflect.set(target, key, typeof value === "object" && value ? added.add(value, pathTo(key)) : value),
      deleteProperty: (target, key) => added.isOver || Reflect.deleteProperty(target, key),
    });
    added.alias(proxy, state);
    return proxy;
  }
}
