// Encodes and decodes the records of a stored room. docs/internals/design/store.md has the format, which sdk/store shares.

import * as crypto from "node:crypto";
import { decodeOutbox, decodeSenders, encodeOutbox, encodeSenders } from "../posts/posts.js";
import { cutDeadLetters, encodeDeadLetters } from "./dead-letters.js";
import { cutPostRegions, encodePostRegions } from "./post-regions.js";
/** @import { Message, NewState, State } from "./store.js" */

/** @typedef {{ time: number, retries: number }} Alarm a time in Unix milliseconds, and the number of failed runs of its handler */
/** @typedef {{ base: number, checksum: Buffer, steps: Buffer }} Delta the number and checksum of a full state, and the encoded steps from it */
/**
 * @typedef {object} StoredRecord
 * @property {number} kind
 * @property {bigint} epoch
 * @property {number} previous the number of the newest state before this record, or 0
 * @property {State & { content?: Buffer }} state is empty in a delta that has not been expanded
 * @property {Delta} [delta]
 */

export const MAX_RECORD = 64 << 20;
/** The latest time of an alarm, in Unix milliseconds: the end of the year 9999. */
export const MAX_ALARM_TIME = 253_402_300_799_999;
/** The maximum length of the name of a room's kind. */
export const MAX_KIND = 32;
/** The kinds of a room's records: a seal, which may point to an earlier state record, and a state, which has the room's content. */
export const SEAL = 1, STATE = 2;
const MAGIC = "TRS1";
/** The magic bytes that mark a record as one with sections. */
const MAGIC_SECTIONS = "TRS2";
export const MAGIC_DELTA = "TRS3";
export const HEADER_SIZE = 21, CHECKSUM_SIZE = 32;
const MESSAGE_SIZE = 26, CLIENT_DIGITS = 32, ALARM_SIZE = 9;
/**
 * The fake client ID that marks the list of connected players in a record, and the most players for which that list is stored at all. The
 * list is an extra entry among the failed messages, and this ID matches no message. An SDK of version 0.3.0 copies that entry into its own
 * commits, so the entry names the epoch for which it is valid.
 */
const CONNECTED_CLIENT = Buffer.from("connected player").toString("hex"), MAX_CONNECTED = 4000;

/** @param {bigint} epoch */
const connectedPrefix = (epoch) => CONNECTED_CLIENT + epoch.toString(16).padStart(16, "0");

/** @param {string[] | undefined} connected @param {bigint} epoch @returns {Message[]} */
function encodeConnected(connected, epoch) {
  return connected && connected.length <= MAX_CONNECTED ? [{ client: connectedPrefix(epoch) + connected.join(""), seq: 0 }] : [];
}

/**
 * Removes the entry with the connected players from a record's failed messages, and returns the players' IDs. It returns undefined if
 * there is no such entry, or it belongs to another epoch.
 * @param {Message[]} failed @param {bigint} epoch
 */
function cutConnected(failed, epoch) {
  const at = failed.findIndex(({ client, seq }) => !seq && client.startsWith(CONNECTED_CLIENT)), prefix = connectedPrefix(epoch);
  const entry = at < 0 ? "" : failed.splice(at, 1)[0].client;
  return entry.startsWith(prefix) ? [...entry.slice(prefix.length).match(/.{16}/g) ?? []] : undefined;
}

/** Returns the checksum as Latin-1 text, which takes less time to allocate than a Buffer. @param {Uint8Array} bytes */
const checksum = (bytes) => crypto.hash("sha256", bytes, "binary");

/** @param {Alarm} alarm */
const isValid = ({ time, retries }) => Number.isInteger(time) && time > 0 && time <= MAX_ALARM_TIME && retries === (retries & 255);

/** @param {Alarm} alarm */
function encodeAlarm(alarm) {
  if (!isValid(alarm)) throw new RangeError("invalid alarm: use whole Unix milliseconds up to the year 9999, and 0 to 255 retries");
  const bytes = Buffer.alloc(ALARM_SIZE, alarm.retries);
  bytes.writeBigUInt64BE(BigInt(alarm.time));
  return bytes;
}

/** Decodes an alarm's time and count of retries from its section, or returns undefined if that is damaged. @param {Buffer} bytes */
function decodeAlarm(bytes) {
  const alarm = bytes.length === ALARM_SIZE && { time: Number(bytes.readBigUInt64BE()), retries: bytes[8] };
  return alarm && isValid(alarm) ? alarm : undefined;
}

/** @param {string} text */
export const isKindName = (text) => text.length <= MAX_KIND && /^[\w-]+$/.test(text);

/** @param {string} name */
function encodeKind(name) {
  if (!isKindName(name)) throw new RangeError(`invalid kind: use 1 to ${MAX_KIND} letters, digits, "_" and "-"`);
  return Buffer.from(name);
}

/** Decodes the name of a room's kind from its section, or returns undefined if that is damaged. @param {Buffer} bytes */
const decodeKind = (bytes) => isKindName(String(bytes)) ? String(bytes) : undefined;

/** @param {Buffer} bytes */
const asIs = (bytes) => bytes;

/**
 * The optional sections of a record, in the order of their tags, from 1. Each has its field of the State, an encoder and a decoder, which
 * returns undefined for a damaged section.
 * @type {{ field: keyof State, encode: (value: any) => Buffer, decode: (bytes: Buffer) => unknown }[]}
 */
const SECTIONS = [
  { field: "requests", encode: asIs, decode: asIs },
  { field: "alarm", encode: encodeAlarm, decode: decodeAlarm },
  { field: "kind", encode: encodeKind, decode: decodeKind },
  { field: "outbox", encode: encodeOutbox, decode: decodeOutbox },
  { field: "senders", encode: encodeSenders, decode: decodeSenders },
];

/** Encodes each section of a state that is not empty as two buffers: its tag and length, and then its bytes. @param {NewState} state */
function encodeSections(state) {
  /** @type {Buffer[]} */
  const parts = [];
  SECTIONS.forEach(({ field, encode }, i) => {
    const bytes = state[field] ? encode(state[field]) : undefined;
    if (!bytes?.length) return;
    const start = Buffer.allocUnsafe(5);
    start.writeUInt32BE(bytes.length, start.writeUInt8(i + 1));
    parts.push(start, bytes);
  });
  return parts;
}

/** @param {string} folder */
const tooNew = (folder) => new Error(`open ${folder}: the room needs a newer SDK; upgrade @trunkline/backend`);

/**
 * Decodes a record's sections, which begin at an offset, and returns them with the offset of their end. It returns undefined if one is
 * damaged, and throws for a tag that only a newer SDK knows.
 * @param {Buffer} body @param {number} offset @param {string} folder @returns {{ sections: State, end: number } | undefined}
 */
function decodeSections(body, offset, folder) {
  /** @type {Record<string, unknown>} */
  const sections = {};
  let end = offset + 1;
  for (let count = body[offset], previous = 0; count > 0; count--) {
    if (end + 5 > body.length) return undefined;
    const tag = body[end], start = end + 5;
    end = start + body.readUInt32BE(end + 1);

    if (tag > SECTIONS.length) throw tooNew(folder);
    if (tag <= previous) return undefined;
    previous = tag;
    const { field, decode } = SECTIONS[tag - 1];
    sections[field] = decode(body.subarray(start, end));
    if (!sections[field]) return undefined;
  }
  return { sections, end };
}

/** @param {Message[]} list */
function encodeList(list) {
  const bytes = Buffer.allocUnsafe(list.reduce((size, { client }) => size + MESSAGE_SIZE + Buffer.byteLength(client.slice(CLIENT_DIGITS)), 4)).fill(0);
  let at = bytes.writeUInt32BE(list.length);
  for (const { client, seq } of list) {
    bytes.write(client.slice(0, CLIENT_DIGITS), at, "hex");
    writeNumber(bytes, seq, at + 16);
    const userSize = bytes.write(client.slice(CLIENT_DIGITS), at + MESSAGE_SIZE);
    at = bytes.writeUInt16BE(userSize, at + 24) + userSize;
  }
  return bytes;
}

/** Writes a u64 without allocating a BigInt. @param {Buffer} bytes @param {number} number @param {number} at */
export function writeNumber(bytes, number, at) {
  return bytes.writeUInt32BE(number >>> 0, bytes.writeUInt32BE(Math.floor(number / 2 ** 32), at));
}

/** @param {string} magic @param {number} kind @param {bigint} epoch @param {number} previous the number of the newest state before this record */
export function encodeHeader(magic, kind, epoch, previous) {
  const header = Buffer.allocUnsafe(HEADER_SIZE);
  header.write(magic, "latin1");
  header[4] = kind;
  writeNumber(header, previous, header.writeBigUInt64BE(epoch, 5));
  return header;
}

/**
 * Encodes the part of a record that precedes its content. It throws if the whole record would be too large.
 * @param {number} kind @param {bigint} epoch @param {number} previous @param {NewState} state
 */
export function encodeHead(kind, epoch, previous, state) {
  const { content, handled = [], failed = [], connected } = state, sections = encodeSections(state);
  const head = Buffer.concat([
    encodeHeader(sections.length ? MAGIC_SECTIONS : MAGIC, kind, epoch, previous),
    encodeList(handled),
    // The regions come first, because an older SDK drops the first entries when the list of failed messages is full.
    encodeList([...encodePostRegions(state.outbox), ...encodeDeadLetters(state.outbox), ...failed, ...encodeConnected(connected, epoch)]),
    ...sections.length ? [Buffer.of(sections.length / 2), ...sections] : [],
  ]);

  const size = head.length + (content?.length ?? 0) + CHECKSUM_SIZE;
  if (size > MAX_RECORD) throw new RangeError(`a record of ${size} bytes exceeds the limit of 64 MiB: save less content`);
  return head;
}

/** Joins the parts of a record, and appends their checksum. @param {Uint8Array[]} parts */
export function withChecksum(parts) {
  const size = parts.reduce((sum, part) => sum + part.length, 0), record = Buffer.concat(parts, size + CHECKSUM_SIZE);
  record.write(checksum(record.subarray(0, size)), size, "latin1");
  return record;
}

/** @param {number} kind @param {bigint} epoch @param {number} previous @param {State} state */
export const encodeRecord = (kind, epoch, previous, state) => withChecksum([encodeHead(kind, epoch, previous, state), state.content ?? Buffer.alloc(0)]);

/**
 * Decodes a record, or returns undefined if it is damaged. It throws for a record of a newer format, whose unknown parts the next commit
 * would lose.
 * @param {Buffer} data @param {string} folder @returns {StoredRecord | undefined}
 */
export function decodeRecord(data, folder) {
  const body = data.subarray(0, -CHECKSUM_SIZE), magic = body.toString("latin1", 0, 4);
  if (/^TRS[4-9]$/.test(magic)) throw tooNew(folder);
  if (checksum(body) !== data.toString("latin1", body.length)) return;
  if (magic !== MAGIC_DELTA) return decodeFull(body, folder);

  const stepsAt = HEADER_SIZE + 8 + CHECKSUM_SIZE;
  if (body.length < stepsAt || body[4] !== STATE) return;
  const delta = { base: Number(body.readBigUInt64BE(HEADER_SIZE)), checksum: body.subarray(HEADER_SIZE + 8, stepsAt), steps: body.subarray(stepsAt) };
  if (!delta.base) return;
  return { kind: STATE, epoch: body.readBigUInt64BE(5), previous: Number(body.readBigUInt64BE(13)), state: {}, delta };
}

/** Like `decodeRecord`, for a record without its checksum that is not a delta. @param {Buffer} body @param {string} folder @returns {StoredRecord | undefined} */
export function decodeFull(body, folder) {
  const kind = body[4], magic = body.toString("latin1", 0, 4);
  if (magic !== MAGIC && magic !== MAGIC_SECTIONS) return;

  /** @type {Message[][]} */
  const lists = [[], []];
  let at = HEADER_SIZE;
  for (const list of lists) {
    at += 4;
    if (at > body.length) return;
    for (let count = body.readUInt32BE(at - 4); count > 0; count--) {
      if (at + MESSAGE_SIZE > body.length) return;
      const end = at + MESSAGE_SIZE + body.readUInt16BE(at + 24);
      list.push({ client: body.toString("hex", at, at + 16) + body.toString("utf8", at + MESSAGE_SIZE, end), seq: Number(body.readBigUInt64BE(at + 16)) });
      at = end;
    }
  }

  /** @type {{ sections: State, end: number } | undefined} */
  const middle = magic === MAGIC_SECTIONS ? decodeSections(body, at, folder) : { sections: {}, end: at };
  if (!middle || middle.end > body.length || kind !== SEAL && kind !== STATE) return;

  const epoch = body.readBigUInt64BE(5), [handled, entries] = lists;
  const { outbox } = middle.sections;
  const failed = cutDeadLetters(cutPostRegions(entries, outbox), outbox), connected = cutConnected(failed, epoch);
  const state = { ...middle.sections, content: body.subarray(middle.end), handled, failed, ...connected && { connected } };
  return { kind, epoch, previous: Number(body.readBigUInt64BE(13)), state };
}
