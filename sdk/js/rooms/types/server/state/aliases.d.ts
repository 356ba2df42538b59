import { Routes } from "./routes.js";
export type Keys = (string | number)[];
export type SavedAliases = Keys[][];
/** @param {object} state */
export declare const aliasedIn: (state: object) => Set<object> | undefined;
/** @param {object} state @param {Set<object> | undefined} objects */
export declare function setAliased(state: object, objects: Set<object> | undefined): void;
/** Adds an object and its parts to a set, which it creates if needed. @param {Set<object> | undefined} objects @param {object} object */
export declare function withParts(objects: Set<object> | undefined, object: object): Set<object>;
/** @param {string} one @param {string} other */
export declare function aliasError(one: string, other: string): TypeError;
/** @param {Keys} keys */
export declare const formatPath: (keys: Keys) => string;
/**
 * Returns the places of the wanted objects. It looks inside each of them only once, and inside other objects each time.
 * @param {object} state @param {{ has: (object: object) => boolean }} wanted @param {Routes} [routes] without them, it looks everywhere
 */
export declare function placesOf(state: object, wanted: {
    has: (object: object) => boolean;
}, routes?: Routes): Map<object, Keys[]>;
/** Returns what the record saves, and forgets the objects that are back in one place. @param {object} state @returns {SavedAliases | undefined} */
export declare function saveAliases(state: object): SavedAliases | undefined;
/** Unlike `aliasedIn`, it is exact. @param {object} state @param {object} object */
export declare function isAliased(state: object, object: object): boolean;
/** Makes the saved places of a parsed state share their objects again. @param {unknown} state @param {SavedAliases} groups */
export declare function linkAliases(state: unknown, groups: SavedAliases): void;
/** @param {any} state @param {Keys} keys @returns {any} */
export declare function partAt(state: any, keys: Keys): any;
