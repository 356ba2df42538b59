import type { Down } from "../../shared/protocol.js";
export type User = Pick<import("@trunkline/backend").Session, "user" | "name" | "info">;
export type Viewer = (user: User, before: unknown) => {
    view: unknown;
    isPersonal: boolean;
};
/** Computes each page's view of one snapshot, and the update to it. A view that all users share is computed and compared only once. */
export declare class Views {
    #private;
    /** @param {Viewer} compute */
    constructor(compute: Viewer);
    /** Returns a user's view, and the message that updates the page to it. @param {User} user @param {unknown} before undefined for none */
    next(user: User, before: unknown): {
        view: unknown;
        update: Down;
    };
}
