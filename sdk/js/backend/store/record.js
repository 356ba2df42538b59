// Encodes and decodes the records of a stored room. docs/internals/design/store.md has the format, which sdk/store shares.

import { createHash } from "node:crypto";
import { decodeOutbox, decodeSenders, encodeOutbox, encodeSenders } from "../posts/posts.js";
import { cutPostRegions, encodePostRegions } from "./post-regions.js";
/** @import { Message, State } from "./store.js" */

/** @typedef {{ time: number, retries: number }} Alarm a time in Unix milliseconds, and the number of failed runs of its handler */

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
const HEADER_SIZE = 21, MESSAGE_SIZE = 26, ALARM_SIZE = 9, CHECKSUM_SIZE = 32;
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

/** @param {Uint8Array} bytes */
const checksum = (bytes) => createHash("sha256").update(bytes).digest();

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

/** Encodes each section of a state that is not empty as two buffers: its tag and length, and then its bytes. @param {State} state */
function encodeSections(state) {
  return SECTIONS.flatMap(({ field, encode }, i) => {
    const bytes = state[field] ? encode(state[field]) : undefined;
    if (!bytes?.length) return [];
    const start = Buffer.of(i + 1, 0, 0, 0, 0);
    start.writeUInt32BE(bytes.length, 1);
    return [start, bytes];
  });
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

/** @param {number} kind @param {bigint} epoch @param {number} base the number of the newest state before this record @param {State} state */
export function encodeRecord(kind, epoch, base, state) {
  const { content = Buffer.alloc(0), handled = [], failed = [], connected } = state, sections = encodeSections(state);
  const header = Buffer.alloc(HEADER_SIZE, sections.length ? MAGIC_SECTIONS : MAGIC);
  /** @type {Buffer[]} */
  const parts = [header];
  header[4] = kind;
  header.writeBigUInt64BE(epoch, 5);
  header.writeBigUInt64BE(BigInt(base), 13);

  // The regions come first, because an older SDK drops the first entries when the list of failed messages is full.
  for (const list of [handled, [...encodePostRegions(state.outbox), ...failed, ...encodeConnected(connected, epoch)]]) {
    const count = Buffer.alloc(4);
    count.writeUInt32BE(list.length);
    parts.push(count);
    for (const { client, seq } of list) {
      const fixed = Buffer.alloc(MESSAGE_SIZE), user = Buffer.from(client.slice(32));
      fixed.write(client.slice(0, 32), "hex");
      fixed.writeBigUInt64BE(BigInt(seq), 16);
      fixed.writeUInt16BE(user.length, 24);
      parts.push(fixed, user);
    }
  }

  if (sections.length) parts.push(Buffer.of(sections.length / 2), ...sections);

  const size = parts.reduce((sum, part) => sum + part.length, content.length + CHECKSUM_SIZE);
  if (size > MAX_RECORD) throw new RangeError(`a record of ${size} bytes exceeds the limit of 64 MiB: save less content`);
  const record = Buffer.concat([...parts, content], size);
  record.set(checksum(record.subarray(0, -CHECKSUM_SIZE)), size - CHECKSUM_SIZE);
  return record;
}

/**
 * Decodes a record into its kind, epoch, base and state, or returns undefined if it is damaged. It throws for a record of a newer format,
 * whose unknown parts the next commit would lose.
 * @param {Buffer} data @param {string} folder
 */
export function decodeRecord(data, folder) {
  const body = data.subarray(0, -CHECKSUM_SIZE), kind = body[4], magic = body.toString("latin1", 0, 4);
  if (/^TRS[3-9]$/.test(magic)) throw tooNew(folder);
  if (magic !== MAGIC && magic !== MAGIC_SECTIONS || !checksum(body).equals(data.subarray(-CHECKSUM_SIZE))) return;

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
  const failed = cutPostRegions(entries, middle.sections.outbox), connected = cutConnected(failed, epoch);
  const state = { ...middle.sections, content: body.subarray(middle.end), handled, failed, ...connected && { connected } };
  return { kind, epoch, base: Number(body.readBigUInt64BE(13)), state };
}
