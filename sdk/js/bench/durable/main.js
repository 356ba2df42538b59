// Compares the durable calls of typed rooms on PostgreSQL with workerd and Rivet, and measures large rooms. `make bench-rooms` runs it in
// a network namespace. The stores are in TMPDIR, which must be on a real disk.
// This directory has its own package.json, so that the other benchmarks need not install these large peers.

import { writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { BINARY } from "../../test/node.js";
import { ROWS, measureRow, printCalls } from "./calls.js";
import { drawChart } from "./chart.js";
import { SIZES, compareSizes } from "./sizes.js";
import { TARGETS, twinsIn } from "./targets.js";

const namesOf = (/** @type {{ name: string }[]} */ choices) => choices.map(({ name }) => name).join(",");

const USAGE = `Options, with their defaults:
  --rows all             rows of calls per second (${namesOf(ROWS)}) and single large rooms (${namesOf(SIZES)})
  --targets all          servers (${namesOf(TARGETS)}); the ratios are those of the first
  --against DIR          another checkout, whose SDK also runs each Trunkline target
  --rounds 3             samples of calls per second for each row and server
  --warmup 6000          milliseconds of calls after each server starts
  --duration 2000        milliseconds of each sample
  --size-duration 5000   minimum milliseconds of calls to a single large room
  --loads 5              loads of a single large room
  --chart FILE           SVG file for a chart of the calls per second
  --binary FILE          build of trunkline`;

/** @param {string} value */
const option = (value) => ({ type: /** @type {const} */ ("string"), default: value });

/** @template {{ name: string }} T @param {string} flag @param {string} list @param {T[]} choices */
function select(flag, list, choices) {
  if (list === "all") return choices;
  return [...new Set(list.split(","))].map((wanted) => {
    const choice = choices.find(({ name }) => name === wanted);
    if (!choice) throw new Error(`invalid --${flag} "${wanted}": choose from ${namesOf(choices)}`);
    return choice;
  });
}

function readOptions() {
  const { values } = parseArgs({
    options: {
      "rows": option("all"), "targets": option("all"), "rounds": option("3"), "warmup": option("6000"), "duration": option("2000"),
      "size-duration": option("5000"), "loads": option("5"), "chart": option(""), "binary": option(BINARY), "against": option(""),
      "help": { type: "boolean" },
    },
  });
  if (values.help) {
    console.log(USAGE);
    process.exit();
  }

  const count = (/** @type {"rounds" | "warmup" | "duration" | "size-duration" | "loads"} */ flag) => {
    if (!/^[1-9]\d*$/.test(values[flag])) throw new Error(`invalid --${flag} "${values[flag]}": use a positive integer`);
    return Number(values[flag]);
  };
  const chosen = select("rows", values.rows, [...ROWS, ...SIZES]), selected = select("targets", values.targets, TARGETS);
  const targets = [...selected, ...values.against ? twinsIn(selected, values.against) : []];
  const rows = ROWS.filter((row) => chosen.includes(row)), sizes = SIZES.filter((size) => chosen.includes(size));
  if (values.chart && !rows.length) throw new Error(`--chart needs one of the rows ${namesOf(ROWS)}`);
  if (rows.length) for (const target of targets) target.check?.();
  return {
    rows, sizes, targets, chart: values.chart, binary: resolve(values.binary),
    rounds: count("rounds"), warmup: count("warmup"), duration: count("duration"), sizeDuration: count("size-duration"), loads: count("loads"),
  };
}

let options;
try {
  options = readOptions();
} catch (error) {
  console.error(`${Object(error).message}\n\n${USAGE}`);
  process.exit(2);
}

console.log(`Node ${process.versions.node}\n`);
if (options.rows.length) {
  const results = [];
  for (const row of options.rows) results.push(await measureRow(row, options.targets, options));
  printCalls(results);
  if (options.chart) writeFileSync(options.chart, drawChart(results));
}
await compareSizes(options.sizes, options.targets, options);
process.exit();
