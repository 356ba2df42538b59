import { Link } from "./link.js";
import type { Dial } from "./link.js";
/** @import { Dial, Expectation } from "./link.js" */
/**
 * Maps a kind's function, such as `game.match`, to a function that makes a new, unshared Link to the room with a given ID.
 * @type {WeakMap<object, (id: string) => Link>}
 */
export declare const linkMakers: WeakMap<object, (id: string) => Link>;
/**
 * Returns a proxy of `known` that creates and caches a value for every other property name, except `then` and `toJSON`.
 * @param {object} known
 * @param {(name: string) => unknown} make is called once for each name, unless `made` has it
 * @param {Map<string, unknown>} [made]
 * @returns {any}
 */
export declare const withAnyName: (known: object, make: (name: string) => unknown, made?: Map<string, unknown>) => any;
/**
 * @param {object} how
 * @param {string} how.user
 * @param {number | undefined} how.version
 * @param {(room: string) => Dial} how.dial
 * @param {(link: Link, name: string, input: unknown) => Promise<unknown>} [how.call]
 */
export declare function gameOf({ user, version, dial, call }: {
    user: string;
    version: number | undefined;
    dial: (room: string) => Dial;
    call?: (link: Link, name: string, input: unknown) => Promise<unknown>;
}): any;
