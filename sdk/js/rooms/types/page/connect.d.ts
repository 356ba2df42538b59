import { gameOf } from "./game.js";
import type { App, Room as Session } from "@trunkline/client";
import type { Identity } from "@trunkline/client/identity";
import type { GameOptions } from "./client.js";
import type { Connection, Link, Listener } from "./link.js";
export type Open = (listener: Listener, options?: {
    unreliable: boolean;
}) => Session;
/** @import { App, Room as Session } from "@trunkline/client" */
/** @import { Identity } from "@trunkline/client/identity" */
/** @import { GameOptions } from "./client.js" */
/** @import { Connection, Link, Listener } from "./link.js" */
/** Starts a session in a room. @typedef {(listener: Listener, options?: { unreliable: boolean }) => Session} Open */
/**
 * Returns the nodes and the app of a game, with defaults for those that are missing. The default node is the one that has served the page,
 * or `trunkline dev` outside a browser. The default app is that of `trunkline dev`. In a browser, a node may be a path on the page's host.
 * @param {Partial<App>} [address]
 * @returns {App}
 */
export declare function locate({ nodes, app }?: Partial<App>): App;
/**
 * @param {GameOptions} options @param {(open: Open, link: Link) => Connection} attach
 * @param {(how: Parameters<typeof gameOf>[0] & { identity: Identity }, address: App) => any} [build] returns the game object
 */
export declare function connectWith({ onNewVersion, ...options }: GameOptions, attach: (open: Open, link: Link) => Connection, build?: (how: Parameters<typeof gameOf>[0] & {
    identity: Identity;
}, address: App) => any): Promise<any>;
