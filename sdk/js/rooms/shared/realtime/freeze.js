/** Freezes a JSON value deeply. It assumes that a frozen part is deeply frozen. @param {unknown} value */
export function freeze(value) {
  if (!Object.isFrozen(value)) Object.values(Object.freeze(/** @type {object} */ (value))).forEach(freeze);
  return value;
}
