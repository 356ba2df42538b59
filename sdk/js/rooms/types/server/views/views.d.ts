export type User = Pick<import("@trunkline/backend").Session, "user" | "name" | "info">;
export type Viewer = (user: User, before: unknown) => {
    view: unknown;
    isPersonal: boolean;
};
export type OwnView = {
    user: User;
    view: unknown;
    next: OwnView | undefined;
};
/**
 * Computes each client's view of one snapshot, and the update to it. A view that all users share is computed, compared and serialized once,
 * and so is one that a user's tabs share.
 */
export declare class Views {
    #private;
    /** @param {Viewer} compute */
    constructor(compute: Viewer);
    /**
     * Returns a user's view, and the field of a message that updates the client to it, as JSON. The field is "" if nothing has changed.
     * @param {User} user @param {unknown} before undefined for none
     */
    next(user: User, before: unknown): {
        view: unknown;
        update: any;
    };
    /** @param {User} user @param {unknown} before */
    viewOf(user: User, before: unknown): unknown;
}
