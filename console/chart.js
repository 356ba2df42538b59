// Line charts in SVG. The lines stretch with the page, so the labels are HTML.

import { h } from "./dom.js";
import { formatNumber, formatTime } from "./widgets.js";

const COLORS = 6; // the classes color-0 to color-5 of style.css
const STRETCHED = { viewBox: "0 0 100 100", preserveAspectRatio: "none", "aria-hidden": true };

function points(values, top) {
  if (values.length === 1) return points([values[0], values[0]], top);
  return values.map((value, i) => `${(100 * i / (values.length - 1)).toFixed(2)},${(100 - 100 * value / top).toFixed(1)}`).join(" ");
}

export function sparkline(values) {
  const line = points(values, Math.max(...values, 1));
  return h("svg.sparkline.color-0", STRETCHED, h("polygon", { points: `0,100 ${line} 100,100` }), h("polyline", { points: line }));
}

/** Returns round values for an axis, in descending order from at least `largest` to 0. */
function axisTicks(largest) {
  const magnitude = 10 ** Math.max(0, Math.floor(Math.log10(largest / 4)));
  const step = magnitude * [1, 2, 5, 10].find((factor) => 4 * factor * magnitude >= largest);
  const steps = Math.ceil(largest / step);
  return Array.from({ length: steps + 1 }, (_, i) => (steps - i) * step);
}

/** Draws each `{ name, values }` of `series` as a line. All series have one value for each of the `times`. */
export function lineChart(times, series) {
  const ticks = axisTicks(Math.max(1, ...series.map(({ values }) => Math.max(...values))));
  return h("div.chart",
    h("div.y-axis", ticks.map((tick) => h("span", formatNumber(tick)))),
    h("svg", STRETCHED,
      ticks.map((tick) => h("polyline.grid", { points: points([tick], ticks[0]) })),
      series.map(({ values }, i) => h(`polyline.color-${i % COLORS}`, { points: points(values, ticks[0]) }))),
    h("div.x-axis", [0, times.length >> 1, -1].map((i) => h("span", formatTime(times.at(i))))),
    h("div.legend", series.map(({ name, values }, i) =>
      h(`span.dot.color-${i % COLORS}`, `${name} `, h("b", formatNumber(values.at(-1)))))));
}
