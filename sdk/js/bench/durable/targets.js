// The servers that the benchmark compares.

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
 * @property {() => void} [check] throws if the target cannot run here
 * @property {(processes: Processes, config: { binary: string, items: number }) => Promise<Join>} start
 */

/** @param {boolean} incremental @returns {Pick<Target, "start">} */
const trunkline = (incremental) => ({ start: async (processes, config) => (await startTrunkline(processes, { ...config, incremental })).join });

/** @param {boolean} keyPerItem @returns {Omit<Target, "name" | "label">} */
const workerd = (keyPerItem) => ({
  isPeer: true,
  check: () => requireLoopbackOnly("workerd"),
  start: (processes, { items }) => startWorkerd(processes, { items, keyPerItem }),
});

/** @type {Target[]} */
export const TARGETS = [
  { name: "incremental", label: "Trunkline, incremental", ...trunkline(true) },
  { name: "full", label: "Trunkline, whole state", ...trunkline(false) },
  { name: "workerd", label: "workerd, whole state", ...workerd(false) },
  { name: "workerd-keys", label: "workerd, one key per item", ...workerd(true) },
  { name: "rivet", label: "Rivet", isPeer: true, check: checkRivet, start: startRivet },
];
