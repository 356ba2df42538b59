// The servers that the benchmark compares.

import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { requireLoopbackOnly } from "./network.js";
import { checkRivet, startRivet } from "./rivet.js";
import { startTrunkline } from "./trunkline.js";
import { startWorkerd } from "./workerd.js";
/** @import { Processes } from "./processes.js" */

/** Changes an item durably, and returns the number of the room's calls so far. @typedef {(id: number) => Promise<number>} Hit */
/** Joins a new room, and fills it with items. @typedef {(name: string) => Promise<Hit>} Join */
/**
 * @typedef {object} Target
 * @property {string} name
 * @property {string} label
 * @property {boolean} [isPeer]
 * @property {{ incremental: boolean, sdk?: string }} [backend] of a Trunkline target
 * @property {() => void} [check] throws if the target cannot run here
 * @property {(processes: Processes, config: { binary: string, items: number }) => Promise<Join>} start
 */

/** @param {NonNullable<Target["backend"]>} backend @returns {Pick<Target, "backend" | "start">} */
const trunkline = (backend) => ({ backend, start: async (processes, config) => (await startTrunkline(processes, { ...config, ...backend })).join });

/** Returns a twin of each Trunkline target, whose backend uses the SDK of another checkout. @param {Target[]} targets @param {string} checkout @returns {Target[]} */
export function twinsIn(targets, checkout) {
  const directory = resolve(checkout, "sdk/js"), sdk = `${pathToFileURL(directory)}/`;
  if (!existsSync(resolve(directory, "node_modules"))) throw new Error(`invalid --against "${checkout}": name a checkout, and run npm ci in its sdk/js`);
  return targets.flatMap(({ name, label, backend }) => backend ? [{ name, label: `${label} (${checkout})`, ...trunkline({ ...backend, sdk }) }] : []);
}

/** @param {boolean} keyPerItem @returns {Omit<Target, "name" | "label">} */
const workerd = (keyPerItem) => ({
  isPeer: true,
  check: () => requireLoopbackOnly("workerd"),
  start: (processes, { items }) => startWorkerd(processes, { items, keyPerItem }),
});

/** @type {Target[]} */
export const TARGETS = [
  { name: "incremental", label: "Trunkline, incremental", ...trunkline({ incremental: true }) },
  { name: "full", label: "Trunkline, whole state", ...trunkline({ incremental: false }) },
  { name: "workerd", label: "workerd, whole state", ...workerd(false) },
  { name: "workerd-keys", label: "workerd, one key per item", ...workerd(true) },
  { name: "rivet", label: "Rivet", isPeer: true, check: checkRivet, start: startRivet },
];
