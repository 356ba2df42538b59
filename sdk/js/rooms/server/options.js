// Validates the option objects of the game's code, where a misspelled name would silently turn a safeguard off.

/** The length limit of the key of a task or a server call. */
export const MAX_KEY = 256;
/** The longest delay of a timer. */
export const MAX_TIMEOUT_MS = 2 ** 31 - 1;

/** @param {string} owner such as "task" @param {unknown} options @param {string[]} names */
export function checkOptions(owner, options, names) {
  if (typeof options !== "object" || !options) throw new TypeError(`invalid options of ${owner}: pass an object with any of ${names.join(", ")}`);
  const unknown = Object.keys(options).find((name) => !names.includes(name));
  if (unknown !== undefined) throw new TypeError(`unknown option ${JSON.stringify(unknown)} of ${owner}: use ${names.join(", ")}`);
}

/** @param {string} name @param {unknown} value */
export function checkCount(name, value, max = Infinity) {
  if (typeof value === "number" && Number.isInteger(value) && value >= 1 && value <= max) return value;
  throw new RangeError(`invalid ${name} ${value}: use a whole number from 1${max < Infinity ? ` to ${max}` : ""}`);
}
