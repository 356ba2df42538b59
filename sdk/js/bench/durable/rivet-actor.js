// The room as a Rivet actor. By default Rivet replies before it saves, so these actions wait for the save.

import { importPeer } from "./import-peer.js";
import { requireLoopbackOnly } from "./network.js";
import { hit, newItems } from "./workload.js";
/** @import { State } from "./workload.js" */

/** @typedef {{ state: State, saveState(options: { immediate: boolean }): Promise<void> }} Context */

requireLoopbackOnly("Rivet");
const { actor, setup } = await importPeer("rivetkit");

const actions = {
  /** @param {Context} context @param {number} length */
  async fill(context, length) {
    context.state.items = newItems(length);
    await context.saveState({ immediate: true });
  },
  /** @param {Context} context @param {number} id */
  async hit(context, id) {
    const count = hit(context.state, id);
    await context.saveState({ immediate: true });
    return count;
  },
};
await setup({ use: { game: actor({ state: { count: 0, items: [] }, actions }) }, startEngine: true, httpHost: "127.0.0.1" }).startAndWait();
console.log("serving");
