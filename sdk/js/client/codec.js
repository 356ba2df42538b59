// Generated from ../codec.js by `npm run generate`. Do not edit.

// Encodes and decodes the frames of Trunkline's native protocol. See `go doc ./wire` for the format.
// The packages for clients and for backends share this file. The client's copy omits the lines that are marked for tunnels.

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

export const DATA = 2, CLOSE = 3, ACK = 4, REPEAT = 5, HEARTBEAT = 17, HEARTBEAT_ACK = 18, GO_AWAY = 19, CONNECT = 23,
  CONNECTED = 24, GAP = 25, TOKEN = 26, LOST = 27;

// Only tunnels use these types.
export const OPEN = 1, ACCEPT = 8, CREDIT = 9, BROADCAST = 10, NEW_ROOM = 11, ROOM_ACCEPT = 12, ROOM_REFUSE = 13, ROOM_RELEASE = 14,
  ROOM_RELEASED = 15, NOT_OWNER = 16, REGISTER = 20, REGISTERED = 21, HOLD = 22;

export const MORE = 1, CONT = 2, UNRELIABLE = 4, RESUMED = 8, EXCEPT = 16, TO_USER = 32;

/** The largest payload of a frame. */
export const FRAGMENT = 32768;

// Each field has a letter, a name and a size in bytes. An ID is decoded as a BigInt. TEXT has a two-byte length prefix. REST extends to
// the end of the frame.
const ID = true, TEXT = 0, REST = -1;
/** @type {Record<string, [name: string, size: number, isID?: boolean]>} */
const fields = {
  c: ["channel", 4], q: ["seq", 8], r: ["room", 8, ID], s: ["client", 16], k: ["code", 2], i: ["index", 8], z: ["size", 4], p: ["payload", REST],
  a: ["app", 32], x: ["next", 8], y: ["seen", 8], d: ["down", 8], m: ["name", TEXT], t: ["token", TEXT], v: ["version", TEXT],
};

/** The fields of each frame type. @type {Record<number, string>} */
const layouts = {
  2: "cqp", 3: "cqkp", 4: "cq", 5: "cq", 17: "qiz", 18: "qz", 19: "kp", 23: "asxymtvp", 24: "rxd", 25: "cqi", 26: "zp", 27: "cqi",
};

// Bundlers inline only the constants above this call.
/** The preamble that the dialer sends before its first frame: version 1, and the features for backend versions (1), resuming (16), waiting rooms (256) and late acknowledgements (2097152). */
export const HELLO = Uint8Array.of(84, 82, 75, 49, 1, 1, 0, 32, 1, 17);

/** @param {number} type @param {number} flags */
function layout(type, flags) {
  let letters = layouts[type];
  if (!letters) throw new Error(`frame has unknown type ${type}`);
  if ((flags & (MORE | CONT)) === MORE) letters = letters.replace(/u?p/, "z$&"); // the first fragment has the whole size
  return [...letters].map((letter) => fields[letter]);
}

/** The results of `layout`, by type and flags. @type {ReturnType<typeof layout>[]} */
const cachedLayouts = [];

/** The unused end of a block that frames share, because an allocation takes longer than encoding a small frame. */
let spare = new Uint8Array();

/**
 * Returns the bytes of a frame, as a view of a larger buffer.
 * @param {Frame & Record<string, any>} frame
 */
export function encode(frame) {
  const { type, flags = 0 } = frame, list = cachedLayouts[flags << 8 | type] ??= layout(type, flags);
  let length = 6, at = 0;
  for (const [name, kind] of list) length += kind > 0 ? kind : (frame[name]?.length ?? 0) + (kind === TEXT ? 2 : 0);
  if (spare.length < length) spare = new Uint8Array(Math.max(length, 8192));
  const out = spare.subarray(0, length);
  spare = spare.subarray(length);
  // Creating a DataView would take longer than encoding a small frame.
  const put = (/** @type {number} */ size, value = 0) => {
    for (let i = at += size; size--; value /= 256) out[--i] = value;
  };
  put(4, length - 4);
  put(2, type << 8 | flags);
  for (const [name, kind] of list) {
    const value = frame[name] ?? 0; // `out` is zeroed
    if (kind === TEXT) put(2, value.length);
    if (value.length >= 0) out.set(value, at), at += kind > 0 ? kind : value.length;
    else if (kind > 0) put(kind, value);
  }
  return out;
}

/**
 * Decodes one frame without its four-byte length prefix. Byte fields in the result alias `b`.
 * @param {Uint8Array} b
 * @returns {Required<Frame>}
 */
export function decode(b) {
  const type = b[0], flags = b[1];
  /** @type {any} */
  const frame = { type, flags };
  let at = 2;
  const get = (/** @type {number} */ size, value = 0) => {
    while (size--) value = value * 256 + (b[at++] ?? 0);
    return value;
  };
  for (const [name, kind, isID] of cachedLayouts[flags << 8 | type] ??= layout(type, flags)) {
    const size = kind === TEXT ? get(2) : kind === REST ? Math.max(0, b.length - at) : kind;
    frame[name] = isID ? BigInt(get(4)) << 32n | BigInt(get(4))
      : kind > 8 || kind < 1 ? b.subarray(at, at += size)
      : get(size);
  }
  if (at !== b.length) throw new Error(`frame of type ${type} has the wrong length`);
  return frame;
}
