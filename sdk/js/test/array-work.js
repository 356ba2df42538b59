const LINEAR = ["shift", "unshift", "splice", "filter", "findIndex"];

/** Runs a function, and returns the total length of the arrays on which it has called a linear-time method. @param {() => void} action */
export function countArrayWork(action) {
  const originals = Object.fromEntries(LINEAR.map((name) => [name, Array.prototype[name]]));
  let total = 0;
  for (const name of LINEAR) { // node:test's mocks would record every call
    Array.prototype[name] = function (...args) {
      total += this.length;
      return originals[name].apply(this, args);
    };
  }
  try {
    action();
  } finally {
    Object.assign(Array.prototype, originals);
  }
  return total;
}
