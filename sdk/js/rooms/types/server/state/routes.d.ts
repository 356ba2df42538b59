import type { SavedAliases } from "./aliases.js";
import type { DraftNode } from "./draft-node.js";
import type { Place } from "./seal.js";
/** The containers that lead to a set of aliased objects. It may list too many, so the states that share the set can share it too. */
export declare class Routes {
    #private;
    /** Returns undefined unless the routes to the set are known. @param {Set<object> | undefined} aliased */
    static to(aliased: Set<object> | undefined): Routes | undefined;
    /** @param {Set<object>} aliased */
    constructor(aliased: Set<object>);
    /** Reports whether an object may be or contain an aliased one. @param {object} object */
    has(object: object): boolean;
    /** Calls `visit` for the parts of a container that are on a route. @param {any} container @param {(part: any, key: any) => void} visit */
    follow(container: any, visit: (part: any, key: any) => void): void;
    /** @param {object} state @param {SavedAliases} groups */
    addPaths(state: object, groups: SavedAliases): void;
    /**
     * Adds the routes of a sealed draft. An object leaves its container only through a node, so the Sealer has met each one that has moved.
     * @param {DraftNode[]} nodes those whose bases are on a route @param {Place[]} places those that the draft has aliased
     */
    addDraft(nodes: DraftNode[], places: Place[]): void;
}
