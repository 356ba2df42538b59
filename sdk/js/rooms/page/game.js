// Builds a page's game object and its handles of rooms. A page has only the types of its game, so both are proxies, which take each
// unknown property for a kind of room or a call.

import { nameOf } from "../shared/protocol.js";
import { Link } from "./link.js";
/** @import { Dial, Expectation } from "./link.js" */

/**
 * Maps a kind's function, such as `game.match`, to a function that makes a new, unshared Link to the room with a given ID.
 * @type {WeakMap<object, (id: string) => Link>}
 */
export const linkMakers = new WeakMap();

/**
 * Returns a proxy of `known` that creates and caches a value for every other property name, except `then` and `toJSON`.
 * @param {object} known
 * @param {(name: string) => unknown} make is called once for each name, unless `made` has it
 * @param {Map<string, unknown>} [made]
 * @returns {any}
 */
export const withAnyName = (known, make, made = new Map()) => new Proxy(known, {
  get(_, name) {
    if (typeof name !== "string" || name in known || name === "then" || name === "toJSON") return Reflect.get(known, name);
    if (!made.has(name)) made.set(name, make(name));
    return made.get(name);
  },
});

/** @param {Link} link @param {(link: Link, name: string, input: unknown) => Promise<unknown>} call */
const handleOf = (link, call) => withAnyName({
  get state() { return link.snapshot.state; },
  get status() { return link.snapshot.status; },
  get waiting() { return link.snapshot.waiting; },
  get error() { return link.snapshot.error; },
  get joined() { return link.joined; },
  on: link.on.bind(link),
  subscribe: (/** @type {() => void} */ listener) => link.on("", listener),
  close: () => link.close(),
}, (name) => (/** @type {unknown} */ input) => call(link, name, input));

/**
 * @param {object} how
 * @param {string} how.user
 * @param {number | undefined} how.version
 * @param {(room: string) => Dial} how.dial
 * @param {(link: Link, name: string, input: unknown) => Promise<unknown>} [how.call]
 */
export function gameOf({ user, version, dial, call = (link, name, input) => link.call(name, input) }) {
  /** @type {Map<string, { link: Link, handle: unknown }>} */
  const rooms = new Map();

  /** @param {string} kind */
  function entranceOf(kind) {
    /** @type {Expectation} */
    const expected = { version };
    const makeLink = (/** @type {string} */ id) => new Link(dial(nameOf(kind, id)), expected);
    const entrance = (id = "") => {
      const name = nameOf(kind, id), known = rooms.get(name);
      if (known && !known.link.isClosing) return known.handle;

      const link = makeLink(id), handle = handleOf(link, call);
      link.open();
      link.on("", () => link.isClosing && rooms.get(name)?.link === link && rooms.delete(name));
      rooms.set(name, { link, handle });
      return handle;
    };

    linkMakers.set(entrance, makeLink);
    return entrance;
  }

  const close = async () => void await Promise.all([...rooms.values()].map(({ link }) => link.close()));
  return withAnyName({ user, close }, entranceOf);
}
