export type Frame = {
    type: number;
    flags?: number;
    channel?: number;
    seq?: number;
    room?: bigint;
    epoch?: bigint;
    gen?: number;
    node?: bigint;
    conn?: bigint;
    /**
     * 16 bytes
     */
    client?: Uint8Array;
    code?: number;
    index?: number;
    size?: number;
    user?: Uint8Array;
    payload?: Uint8Array;
    /**
     * 32 bytes
     */
    app?: Uint8Array;
    next?: number;
    seen?: number;
    down?: number;
    name?: Uint8Array;
    token?: Uint8Array;
    version?: Uint8Array;
};
/**
 * One frame. `layouts` lists the fields of each type. Missing numbers are 0, and missing bytes are empty.
 * @typedef {object} Frame
 * @property {number} type
 * @property {number} [flags]
 * @property {number} [channel]
 * @property {number} [seq]
 * @property {bigint} [room]
 * @property {bigint} [epoch]
 * @property {number} [gen]
 * @property {bigint} [node]
 * @property {bigint} [conn]
 * @property {Uint8Array} [client] 16 bytes
 * @property {number} [code]
 * @property {number} [index]
 * @property {number} [size]
 * @property {Uint8Array} [user]
 * @property {Uint8Array} [payload]
 * @property {Uint8Array} [app] 32 bytes
 * @property {number} [next]
 * @property {number} [seen]
 * @property {number} [down]
 * @property {Uint8Array} [name]
 * @property {Uint8Array} [token]
 * @property {Uint8Array} [version]
 */
export declare const DATA = 2, CLOSE = 3, ACK = 4, REPEAT = 5, HEARTBEAT = 17, HEARTBEAT_ACK = 18, GO_AWAY = 19, CONNECT = 23, CONNECTED = 24, GAP = 25, TOKEN = 26, LOST = 27;
export declare const OPEN = 1, ACCEPT = 8, CREDIT = 9, BROADCAST = 10, NEW_ROOM = 11, ROOM_ACCEPT = 12, ROOM_REFUSE = 13, ROOM_RELEASE = 14, ROOM_RELEASED = 15, NOT_OWNER = 16, REGISTER = 20, REGISTERED = 21, HOLD = 22;
export declare const MORE = 1, CONT = 2, UNRELIABLE = 4, RESUMED = 8, EXCEPT = 16, TO_USER = 32;
/** The largest payload of a frame. */
export declare const FRAGMENT = 32768;
/** The preamble that the dialer sends before its first frame: version 1, and the features for backend versions (1), resuming (16), waiting rooms (256) and late acknowledgements (2097152). */
export declare const HELLO: Uint8Array;
/**
 * Returns the bytes of a frame, as a view of a larger buffer.
 * @param {Frame & Record<string, any>} frame
 */
export declare function encode(frame: Frame & Record<string, any>): Uint8Array;
/**
 * Decodes one frame without its four-byte length prefix. Byte fields in the result alias `b`.
 * @param {Uint8Array} b
 * @returns {Required<Frame>}
 */
export declare function decode(b: Uint8Array): Required<Frame>;
