import { KEY, matchmakerOf } from "../shared/matching.js";
import { pools, withAnyName } from "./game.js";
import { Search } from "./search.js";
/** @import { MatchOptions } from "../shared/types.js" */
/** @import { LinkPool } from "./pool.js" */

/** @typedef {{ search: Search, result: Promise<unknown>, callers: number }} Shared */

/** How long a search that has a seat may wait for a better one. It leaves time for a move before the search's deadline. */
const PATIENCE_MS = 25_000;

/**
 * Adds `match` and `invite` to each kind of a game.
 * @param {any} game
 * @param {{ patience?: number, track?: (run: () => Promise<unknown>) => Promise<unknown> }} [how] `track` runs each search
 */
export function withMatch(game, { patience = PATIENCE_MS, track = (run) => run() } = {}) {
  return withAnyName({ get user() { return game.user; }, close: game.close }, (kind) => {
    /** Equal searches share their result, so that a double click does not start two games. @type {Map<string, Shared>} */
    const running = new Map();

    /** @param {"find" | "invite"} call @param {string | MatchOptions} [options] */
    async function start(call, options = "") {
      const { key, party, signal } = readOptions(options, call === "find" ? ["key", "party", "signal"] : ["key", "signal"]);
      if (signal?.aborted) throw signal.reason;
      const name = JSON.stringify([call, key, party]);
      let shared = running.get(name);
      if (!shared || shared.search.hasEnded) {
        const matchmakers = /** @type {LinkPool} */ (pools.get(game[matchmakerOf(kind)]));
        const search = new Search(() => matchmakers.acquire(key), game[kind], { call, party, patience });
        const result = track(() => search.run()).finally(() => running.get(name)?.search === search && running.delete(name));
        shared = { search, result, callers: 0 };
        running.set(name, shared);
      }
      return awaitShared(shared, signal);
    }

    return Object.assign(game[kind], { match: start.bind(null, "find"), invite: start.bind(null, "invite") });
  });
}

/** The search goes on until all of its callers have aborted. @param {Shared} shared @param {AbortSignal} [signal] */
function awaitShared(shared, signal) {
  shared.callers++;
  return new Promise((resolve, reject) => {
    function abort() {
      reject(signal?.reason);
      shared.callers--;
      if (!shared.callers) shared.search.cancel(signal?.reason);
    }
    signal?.addEventListener("abort", abort);
    shared.result.then(resolve, reject).finally(() => signal?.removeEventListener("abort", abort));
  });
}

/** @param {string | MatchOptions} given @param {string[]} names */
function readOptions(given, names) {
  const options = typeof given === "object" && given ? given : { key: given };
  const { key = "", party = [], signal } = options;
  if (Array.isArray(options) || "aborted" in options || Object.keys(options).some((name) => !names.includes(name))) {
    throw new TypeError(`invalid options: pass a key, or an object with any of ${names.join(", ")}`);
  }
  if (typeof key !== "string" || !KEY.test(key)) throw new TypeError("invalid key: use up to 20 letters, digits, hyphens and underscores");
  if (!Array.isArray(party) || !party.every((user) => typeof user === "string" && user)) throw new TypeError("invalid party: pass a list of user IDs");
  return { key, party: [...party].sort(), signal };
}
