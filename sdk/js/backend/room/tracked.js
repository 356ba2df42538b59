/** Runs the functions that a room passes to `room.track`. */
export class TrackedFunctions {
  /** @type {WeakMap<object, string>} */
  #sources = new WeakMap();

  /** @template T @param {string} name @param {() => T} action @returns {T} */
  track(name, action) {
    const fail = (/** @type {unknown} */ error) => {
      if (error instanceof Object) this.#sources.set(error, name);
      throw error;
    };
    try {
      const result = action();
      return result instanceof Promise ? /** @type {T} */ (result.catch(fail)) : result;
    } catch (error) {
      return fail(error);
    }
  }

  /** Returns the name of the tracked function that threw an error, if any. @param {unknown} error */
  sourceOf(error) {
    return error instanceof Object ? this.#sources.get(error) : undefined;
  }
}
