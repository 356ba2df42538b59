// Draws the calls per second as an SVG bar chart, in the style of cmd/trunkline-bench/chart.go.

import { median, show } from "../tables.js";
/** @import { Cell, Result } from "./calls.js" */

const TITLE = "Durable calls per second, higher is better";
/** The layout in pixels. The bars run from LEFT to at most RIGHT. */
const WIDTH = 860, MARGIN = 20, LEFT = 340, RIGHT = 780, BAR = 20;

/** The chart has a background of its own, because a page's theme can differ from the color scheme of the browser. */
const STYLE = `<style>
text { font: 13px system-ui, "Segoe UI", Helvetica, Arial, sans-serif; fill: #1f2328 }
.page { fill: #fff; stroke: #d0d7de } .grid { stroke: #e2e6ea } .mark { stroke: #1f2328 } .note { fill: #59636e; font-size: 12px }
.heading { font-weight: 600; font-size: 14px } .ours { fill: #54aeff } .peer { fill: #afb8c1 }
@media (prefers-color-scheme: dark) {
  text { fill: #e6edf3 } .page { fill: #0d1117; stroke: #3d444d } .grid { stroke: #262c36 } .mark { stroke: #e6edf3 }
  .note { fill: #9198a1 } .ours { fill: #1f6feb } .peer { fill: #57606a }
}
</style>`;

/** @param {number} x @param {number} y the middle of the text @param {string} attributes @param {string} content */
const text = (x, y, attributes, content) => `<text x="${x}" y="${y + 4}" ${attributes}>${content}</text>`;

/** @param {string} style @param {number} from @param {number} to @param {number} y */
const line = (style, from, to, y) => `<line class="${style}" x1="${from}" y1="${y}" x2="${to}" y2="${y}"/>`;

/** @param {Cell} cell @param {number} y @param {number} limit the rate at RIGHT */
function bar({ target, samples, failure }, y, limit) {
  const label = text(LEFT - 10, y, 'class="note" text-anchor="end"', target.label);
  if (failure) return [label, text(LEFT, y, 'class="note"', "failed")];

  const rates = samples.map(({ rate }) => rate), x = (/** @type {number} */ rate) => LEFT + Math.round(rate / limit * (RIGHT - LEFT));
  return [
    label,
    `<rect class="${target.isPeer ? "peer" : "ours"}" x="${LEFT}" y="${y - 7}" width="${Math.max(1, x(median(rates)) - LEFT)}" height="14"/>`,
    line("mark", x(Math.min(...rates)), x(Math.max(...rates)), y),
    text(WIDTH - MARGIN, y, 'text-anchor="end"', show(median(rates))),
  ];
}

/** @param {Result[]} results */
export function drawChart(results) {
  const limit = Math.max(...results.flatMap(({ cells }) => cells.flatMap(({ samples }) => samples.map(({ rate }) => rate))));
  const elements = [text(MARGIN, 24, 'class="heading"', TITLE), line("mark", 690, 714, 24), text(720, 24, 'class="note"', "range of the rounds")];
  let y = 44;
  for (const { row, cells } of results) {
    elements.push(line("grid", MARGIN, WIDTH - MARGIN, y), text(MARGIN, y + 16, "", row.label));
    elements.push(...cells.flatMap((cell, i) => bar(cell, y + 16 + i * BAR, limit)));
    y += cells.length * BAR + 12;
  }

  const height = y + 8;
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}" role="img">
<title>${TITLE}</title>
${STYLE}
<rect class="page" x="0.5" y="0.5" width="${WIDTH - 1}" height="${height - 1}" rx="6"/>
${elements.join("\n")}
</svg>
`;
}
