import { Sender } from "./sender.js";
import type { Room, Session } from "@trunkline/backend";
import type { Down, Reply } from "../../shared/protocol.js";
import type { Kind } from "../host/kind.js";
import type { Emitted, Snapshot } from "../host/run.js";
import type { FrameStream } from "../realtime/frame-stream.js";
import type { ViewRunner } from "./view-runner.js";
export type Change = {
    /**
     * the room after the step
     */
    snapshot: Snapshot;
    events?: Emitted[];
    /**
     * the users who still get the events that are addressed to them, although the step has taken them offline
     */
    kicked?: string[];
    /**
     * the receiver of `replies` and `sync`
     */
    session?: Session;
    replies?: Reply[];
    /**
     * the number of the session's sync, whose `replies` are all that the room has for the page
     */
    sync?: number;
    /**
     * replaces the patches after that sync
     */
    stream?: FrameStream;
    /**
     * the page's previous session, which gets no further events
     */
    replaced?: Session;
    /**
     * the change hurries no commit, and is sent by the next `showTick`
     */
    isCheckpointed?: boolean;
    /**
     * the change's commit may wait for up to a second
     */
    isLazy?: boolean;
};
export type Notice = Pick<Change, "events" | "session" | "replies">;
export type Answers = Pick<Down, "sync" | "version" | "latest" | "life" | "replies" | "replaced">;
export type Subscriber = {
    /**
     * the view that the page currently has
     */
    view?: unknown;
    /**
     * what that view shows
     */
    snapshot?: Snapshot;
    stream?: FrameStream;
    isReplaced?: boolean;
    /**
     * whether the stream's last frame was reliable
     */
    isDelivered?: boolean;
    /**
     * whether the page was told that its view throws
     */
    viewFailed?: boolean;
    /**
     * the answers that the page gets with its next view
     */
    owed?: Answers;
};
export type Needs = {
    room: Room;
    kind: Kind;
    views: ViewRunner;
    /**
     * the room's incarnation
     */
    life: string;
    /**
     * whether the room exists in the store, with its class's version
     */
    wasStored: boolean;
    /**
     * gets the changes of each flush, after the players
     */
    onShown: (changes: Change[]) => void;
};
export type Round = {
    snapshot: Snapshot;
    isTick: boolean;
    isDeleted: boolean;
    sender: Sender;
};
/** Throws unless one function's events fit into a message for each user. @param {Emitted[]} events @param {number} [maxMessage] */
export declare function checkEvents(events: Emitted[], maxMessage?: number): void;
/** Sends a room's pages their views, events and replies after the commit. In an optimistic room, OptimisticUpdates releases some of them earlier. */
export declare class Publisher {
    #private;
    /** The room as of its last commit. In a real-time room, its state may be empty. */
    committed: Snapshot;
    /** @param {Needs} needs @param {Snapshot} loaded */
    constructor(needs: Needs, loaded: Snapshot);
    /** Whether a new or migrated optimistic room still waits for its first commit before it sends anything. */
    get isHolding(): boolean;
    /**
     * Sends a change to the pages, unless the room leaves this backend first. Call it in the handler that made the change.
     * @param {Change} change
     */
    add(change: Change): void;
    /** Computes a session's view again, because it may have resumed with another token. @param {Session} session */
    refresh(session: Session): void;
    /** Stops computing the views of a session that has been closed. @param {Session} session */
    drop(session: Session): void;
    /** Sends a notice without waiting for a commit, except that it does not overtake its session's earlier calls. @param {Notice} notice */
    notify(notice: Notice): void;
    /** Sends each page its replies, its events and its view's update for all changes that are due. */
    flush(isTick?: boolean): void;
    /** Flushes, and sends each stream a frame even if nothing has changed, because clients pace their playback and inputs by frames. */
    showTick(): void;
}
