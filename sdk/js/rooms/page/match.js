import { Refusal } from "../shared/errors.js";
import { KEY, matchmakerOf } from "../shared/matching.js";
import { withAnyName } from "./game.js";

/** The refusals of a room that the matchmaker has offered by mistake. */
const TAKEN = ["full", "closed", "deleted"];
const MAX_ATTEMPTS = 20;
/** How many rooms may refuse a player for the game's own reasons, such as a ban from one room, before the search fails. */
const MAX_REFUSALS = 3;

/**
 * Adds `match` to each kind of a game.
 * @param {any} game @param {(joining: Promise<unknown>) => Promise<unknown>} [track] wraps each search
 */
export function withMatch(game, track = (joining) => joining) {
  return withAnyName({ get user() { return game.user; }, close: game.close }, (kind) => {
    /** Concurrent searches share the matchmaker's handle, and so their result. @type {Map<string, Promise<unknown>>} */
    const searches = new Map();
    const match = async (key = "") => {
      if (typeof key !== "string" || !KEY.test(key)) throw new TypeError("invalid key: use up to 20 letters, digits, hyphens and underscores");
      if (!searches.has(key)) searches.set(key, track(search(game[matchmakerOf(kind)](key), game[kind])).finally(() => searches.delete(key)));
      return searches.get(key);
    };
    return Object.assign(game[kind], { match });
  });
}

/** @param {any} matchmaker its handle @param {(id: string) => any} join */
async function search(matchmaker, join) {
  /** @type {string[]} */
  const refused = [];
  try {
    for (let id = await matchmaker.joined, refusals = 0; ; id = await matchmaker.find(refused)) {
      const room = join(id);
      try {
        await room.joined;
        return room;
      } catch (error) {
        void room.close();
        if (!(error instanceof Refusal) || refused.push(id) >= MAX_ATTEMPTS) throw error;
        if (!TAKEN.includes(error.code) && ++refusals >= MAX_REFUSALS) throw error;
      }
    }
  } finally {
    void matchmaker.close();
  }
}
