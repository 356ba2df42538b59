/** @import { Expectation, Link } from "./link.js" */
import type { Expectation, Link } from "./link.js";
/** Reference-counted links to one game object's rooms of one kind. Hooks and stores share them, while each handle has its own link. */
export declare class LinkPool {
    #private;
    expected: Expectation;
    /** @param {(id: string) => Link} makeLink @param {Expectation} expected @param {() => string | undefined} identity identifies the cluster, app, user and kind */
    constructor(makeLink: (id: string) => Link, expected: Expectation, identity: () => string | undefined);
    /** Returns the link that `acquire` would reuse, without side effects. @param {string} id */
    peek(id: string): Link | undefined;
    /** Returns an open link, and a function that must be called once to release it. A closed link is never reused. @param {string} id */
    acquire(id: string): {
        link: Link;
        release: () => void;
    };
    /** Reports whether another pool joins the same rooms as the same user, as after a hot reload has rerun `connect`. @param {LinkPool} other */
    isEquivalent(other: LinkPool): boolean;
}
