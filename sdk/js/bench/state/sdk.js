// Opens rooms with the SDK of one release.

import { pathToFileURL } from "node:url";
import { urlOf } from "./releases.js";
import { FakeRoom } from "./room.js";
/** @import { Source } from "./releases.js" */
/** @import { Encoder } from "./room.js" */
/** @import { Workload } from "./workloads.js" */

/** @typedef {Awaited<ReturnType<typeof importSDK>>} SDK */

/** @param {Source} source */
export async function importSDK({ root, lobby }) {
  /** @type {typeof import("../../rooms/server/rooms.js")} */
  const { RealtimeRoom, Room, call, handlersOf } = await import(urlOf(root, "rooms/server/rooms.js"));
  const newEncoder = await importEncoder(root);

  /** @param {any} rooms @param {string} kind @param {Buffer} [saved] */
  const load = (rooms, kind, saved) => new FakeRoom(kind, handlersOf(rooms).kinds[kind], newEncoder(), saved);

  return {
    /** Loads a room whose call `change` runs the workload. @param {Workload} workload @param {Buffer} [saved] */
    open(workload, saved) {
      let changes = 0;
      class Game extends Room {
        static incremental = true;
        state = workload.state();
        view() { return workload.view?.(this.state, this); }
        change = call(() => workload.change(this.state, changes++));
      }
      return load({ game: Game }, "game", saved);
    },

    /** Loads a real-time room whose tick runs the workload. @param {Workload} workload */
    openRealtime(workload) {
      let changes = 0;
      class Game extends RealtimeRoom {
        state = workload.state();
        view() { return workload.view?.(this.state, this); }
        tick() { workload.change(this.state, changes++); }
      }
      return load({ game: Game }, "game");
    },

    openLobby: async () => load((await import(pathToFileURL(lobby).href)).rooms, "lobby"),
  };
}

/** The store's encoder is the only internal that the benchmark uses. @param {string} root @returns {Promise<() => Encoder>} */
async function importEncoder(root) {
  const { StateEncoder } = await import(urlOf(root, "backend/store/delta.js"));
  const stateOf = (/** @type {unknown} */ content) => ({ content: typeof content === "string" ? Buffer.from(content) : content, handled: [] });
  return () => {
    const encoder = new StateEncoder();
    let number = 1;
    return (content) => encoder.encode(number + 1, 1n, number++, stateOf(content));
  };
}
