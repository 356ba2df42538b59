import type { Room, Why } from "./client.js";
import type { UseRoomOptions } from "./react.js";
export type Owner = {
    options: UseRoomOptions;
    update(): void;
};
/** @import { Room, Why } from "./client.js" */
/** @import { UseRoomOptions } from "./react.js" */
/** The hook that receives a session's events. @typedef {{ options: UseRoomOptions, update(): void }} Owner */
/** A session that can be transferred from an unmounted component to its replacement. */
export declare class Session {
    #private;
    room: Room;
    /** @type {Why | undefined} */
    why: Why | undefined;
    /** @param {Owner} owner @param {string} name */
    constructor(owner: Owner, name: string);
    get isTransferring(): boolean;
    close(): void;
    /** A listener that has missed messages may depend on what `join` sends, so by default it needs a new session. @param {UseRoomOptions} options */
    suits({ onMessage, keepSession }: UseRoomOptions): boolean;
    /** Starts a transfer, and reports whether the session can continue. Equal options can still mean another user. @param {UseRoomOptions} options */
    prepareTransfer({ token, nodes, app, nickname, remember }: UseRoomOptions): Promise<boolean>;
    /** @param {Owner} owner */
    completeTransfer(owner: Owner): void;
}
