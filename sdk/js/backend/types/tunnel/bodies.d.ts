import { RequestHead } from "../requests/heads.js";
/** The frame types of a move. They are defined here to keep them out of the client's bundle. */
export declare const ROOM_STORE = 29, HANDLED = 30;
/** The frame that states the number of a session's next message, and the feature that allows the frame. */
export declare const SEQUENCE = 31, FEATURE_RESUME = 16;
/** The frame with the addresses of the nodes, and the feature that allows the frame. */
export declare const NODES = 32, FEATURE_NODES = 128;
/** The frame about a room's alarm, and the feature that allows the frame and wakes. */
export declare const ALARM = 33, FEATURE_ALARMS = 2048;
/** The feature that lets a backend send Lost for a message, and a node RoomRefuse for a new room, that it has given up. */
export declare const FEATURE_OUTCOMES = 16384;
/** The frame that tells which handler runs, and the feature that allows the frame. */
export declare const TRACE = 34, FEATURE_TRACE = 4096;
/** The kinds of that frame with which a backend reports blocking code. */
export declare const TRACE_BLOCKING_CALL = 22, TRACE_BLOCKING = 23, TRACE_WATCHDOG = 24;
/** The feature of a node that shortens the grace period if the backend asks for that. */
export declare const FEATURE_GRACE: number;
/** The frame with a client's round trip in microseconds, that of a client that waits for an acknowledgement, and their feature. */
export declare const ROUND_TRIP = 35, ACK_NOW = 36, FEATURE_ROUND_TRIPS: number;
/** The round trip of a client that has stopped answering. */
export declare const SILENT: number;
/** The frame with which a backend lets its requests finish, two values of its index, and its feature. */
export declare const FINISH = 37, FINISH_TIME = 0, FINISH_ASK = 1, FEATURE_FINISH: number;
/** The values of that index with which a backend changes its tunnel between requests, and their feature. */
export declare const FINISH_PAUSE = 3, FINISH_PAUSED = 4, FINISH_BUSY = 5, FEATURE_PAUSE: number;
/** The frame that says why a room stands still, and its feature. */
export declare const STALL = 38, FEATURE_STALLS: number;
/** The frame that changes the grace period of an open tunnel, and its feature. */
export declare const GRACE = 39, FEATURE_GRACE_CHANGES: number;
/** The frame that asks a node to carry posts to their target and reports the result, and its feature. */
export declare const POST = 40, FEATURE_POSTS: number;
/** The feature that lets the window of a response grow, and the later fragments of a message overdraw their room's credit. */
export declare const FEATURE_WINDOWS: number;
/** The frame in which each end offers the features for which its hello has no space, and the feature that allows the frame. */
export declare const OFFER = 41;
/** The further feature that lets a post describe its sender, and a resting room name the time of its next retry. */
export declare const MORE_RETRIES = 1;
/** The frame that carries a request to another room and its response, and the further feature that allows the frame. */
export declare const FETCH = 42, MORE_FETCH = 2;
/** The further feature that lets a post name the region in which it opens its target. */
export declare const MORE_POST_REGIONS = 4;
/** The further feature that lets a backend report on its store, and get the cluster's terms. */
export declare const MORE_STORE_TERMS = 8;
/** The further features that the backend offers. They all fit into the first byte of an Offer. */
export declare const MORE_FEATURES: number;
/** Returns the cluster's incarnation in a node's Offer, in hexadecimal. Older nodes send none. @param {Uint8Array} payload */
export declare const clusterOfOffer: (payload: Uint8Array) => string | undefined;
/** The credit in bytes that the backend grants each room. */
export declare const WINDOW: number;
export type Registration = {
    /**
     * 16 random bytes that identify this backend process
     */
    incarnation: Buffer;
    capacity: number;
    maxMessage: number;
    savesRooms: boolean;
    /**
     * what the backend has last read in its store
     */
    hint?: {
        owner: number;
        generation: number;
    };
    /**
     * 0 without a store
     */
    storeID: number;
    /**
     * in milliseconds
     */
    grace?: number;
    existingApp?: boolean;
    takesNodeRegion?: boolean;
    /**
     * the secret, name, region, login configuration and version
     */
    texts: Buffer[];
};
/** Returns the bytes that ask a node whether it can register a backend at once. They have no effect on the node. */
export declare const encodeProbe: () => Buffer;
/**
 * Returns the first bytes of a tunnel: the hello, the Register frame, and the Hold frames for the rooms in memory.
 * @param {Registration} registration
 * @param {{ id: bigint, epoch: bigint }[]} rooms
 */
export declare function encodeRegistration({ incarnation, capacity, maxMessage, savesRooms, storeID, hint, grace, existingApp, takesNodeRegion, texts }: Registration, rooms: {
    id: bigint;
    epoch: bigint;
}[]): Buffer;
/** @param {Uint8Array} payload */
export declare function decodeRegistered(payload: Uint8Array): {
    backendID: bigint;
    heartbeatMs: number;
    window: number;
    leaseMs: number;
    region: Buffer;
    app: Buffer | undefined;
};
export type Info = {
    /**
     * the `data` of the client's token, if any
     */
    data: any;
    /**
     * the client's IP address
     */
    address: string;
    /**
     * the region of the client's node, or "" if it is unknown
     */
    region: string;
    /**
     * such as "websocket" or "quic"
     */
    transport: string;
    /**
     * the round-trip time to the client's node in milliseconds, measured at connect time, or 0
     */
    rtt: number;
    /**
     * the version of the client's program
     */
    version: string;
};
export type Join = {
    roomName: string;
    userName: string;
    info: Info;
    head?: RequestHead;
};
/**
 * Details of a client's most recent connection.
 * @typedef {object} Info
 * @property {any} data the `data` of the client's token, if any
 * @property {string} address the client's IP address
 * @property {string} region the region of the client's node, or "" if it is unknown
 * @property {string} transport such as "websocket" or "quic"
 * @property {number} rtt the round-trip time to the client's node in milliseconds, measured at connect time, or 0
 * @property {string} version the version of the client's program
 */
/** @typedef {{ roomName: string, userName: string, info: Info, head?: RequestHead }} Join */
/** @param {Uint8Array} payload @returns {Join} */
export declare function decodeJoin(payload: Uint8Array): Join;
