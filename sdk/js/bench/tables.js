// Prints the results of the room benchmarks as Markdown tables.

/** Formats a number with three significant digits. @param {number} value */
export const show = (value) => value.toLocaleString("en", { maximumSignificantDigits: 3 });

/** @param {number[]} values @param {number} share from 0 to 1 */
export const quantile = (values, share) => values.toSorted((a, b) => a - b)[Math.min(Math.floor(values.length * share), values.length - 1)];

/** @param {number[]} values */
export const median = (values) => quantile(values, 0.5);

/** Formats the values as "median (min–max)". @param {number[]} values */
export const summarize = (values) => `${show(median(values))} (${show(quantile(values, 0))}–${show(quantile(values, 1))})`;

/** @param {string[]} head @param {string[][]} lines */
export function printTable(head, lines) {
  const format = (/** @type {string[]} */ cells) => `| ${cells.join(" | ")} |`;
  console.log([format(head), "|---".repeat(head.length) + "|", ...lines.map(format), ""].join("\n"));
}
