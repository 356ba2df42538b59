import { Refusal } from "../shared/errors.js";
import { KEY, matchmakerOf } from "../shared/matching.js";
import { withAnyName } from "./game.js";

/** The refusals of a room that the matchmaker has offered by mistake. */
const TAKEN = ["full", "closed", "deleted"];
const MAX_ATTEMPTS = 20;
/** How many rooms may turn a player away for other reasons, such as a ban or an exception in `join`, before the search fails. */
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
      if (!searches.has(key)) searches.set(key, track(search(() => game[matchmakerOf(kind)](key), game[kind])).finally(() => searches.delete(key)));
      return searches.get(key);
    };
    return Object.assign(game[kind], { match });
  });
}

/** @param {() => any} open returns the matchmaker's handle @param {(id: string) => any} join */
async function search(open, join) {
  /** @type {string[]} */
  const refused = [];
  let matchmaker = open(), reopened = 0;

  /** An idle matchmaker deletes itself, even while a client is connecting or reconnecting to it. @returns {Promise<string>} */
  async function ask() {
    try {
      return !refused.length && await matchmaker.joined || await matchmaker.find(refused);
    } catch (error) {
      if (matchmaker.error?.code !== "deleted" || ++reopened >= MAX_ATTEMPTS) throw error;
      matchmaker = open();
      return ask();
    }
  }

  try {
    for (let refusals = 0; ;) {
      const id = await ask(), room = join(id);
      try {
        await admission(room);
        return room;
      } catch (error) {
        void room.close();
        const isTaken = error instanceof Refusal && TAKEN.includes(error.code);
        if (refused.push(id) >= MAX_ATTEMPTS || !isTaken && ++refusals >= MAX_REFUSALS) throw error;
      }
    }
  } finally {
    void matchmaker.close();
  }
}

/** Like `joined`, but rejects instead of waiting for a broken room to be fixed. @param {any} room its handle */
function admission(room) {
  return new Promise((resolve, reject) => {
    const stop = room.subscribe(() => /^(join|view)-failed$/.test(room.waiting) && reject(new Error(`${room.waiting}; see the backend's log`)));
    room.joined.then(resolve, reject).finally(stop);
  });
}
