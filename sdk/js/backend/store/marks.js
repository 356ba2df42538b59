// The files with which a store records its cluster, its generation and its running backends. docs/internals/design/store.md#ownership
// explains the rules, which internal/protocol/storemarks shares. Cluster IDs and incarnations are hexadecimal.

import { hostname } from "node:os";
import { pidScope } from "../pid-scope.js";
import { markFiles } from "./files.js";
import { ID_FOLDER } from "./store.js";
/** @import { Bucket } from "./store.js" */
/** @import { StoreTerms } from "../tunnel/store-terms.js" */

/** @typedef {{ cluster: string, clusterGeneration: number, incarnation: string }} Owner the cluster that a store belongs to */
/** @typedef {{ generation: number, owner: Owner }} Mark a store's newest file cluster-GENERATION. The generation is 0 if there is none */
/** @typedef {{ pid?: unknown, machine?: unknown }} Holder the content of a presence file */

export const NO_ID = "0".repeat(32);
/** @type {Owner} */
export const NO_OWNER = { cluster: NO_ID, clusterGeneration: 0, incarnation: NO_ID };
/** The owner of a store whose mark is corrupt. @type {Owner} */
export const UNKNOWN_OWNER = { cluster: "ff".padEnd(32, "0"), clusterGeneration: 0, incarnation: "ff".padEnd(32, "0") };

/** More than one mark stays, so that a listing that overlaps a raise still shows one. */
const KEPT_MARKS = 2;
const MAX_READS = 8;

/** Returns the owner that a cluster's backends write. @param {StoreTerms} terms @returns {Owner} */
export function ownerOf({ isDevelopment, cluster, clusterGeneration, incarnation }) {
  return isDevelopment ? NO_OWNER : { cluster, clusterGeneration, incarnation };
}

/**
 * Reports whether a cluster may use a store: it has no owner, or the cluster is the owner or a later incarnation of it.
 * @param {Owner} owner @param {StoreTerms} terms
 */
export function admits(owner, terms) {
  if (terms.cluster === NO_ID) return owner.cluster === NO_ID || owner.incarnation === terms.incarnation; // a node of 0.8.0 tells no more
  const isSuccessor = owner.cluster === terms.cluster && owner.clusterGeneration <= terms.clusterGeneration;
  return owner.cluster === NO_ID || isSuccessor;
}

/** Returns a store's newest mark, and the listing in which it was found. @param {Bucket} bucket @returns {Promise<Mark & { files: string[] }>} */
export async function readMark(bucket) {
  for (let reads = 0; reads < MAX_READS; reads++) {
    const files = await bucket.list(ID_FOLDER);
    const newest = markFiles(files).at(-1);
    if (!newest) return { generation: 0, owner: NO_OWNER, files };

    const data = await bucket.read(ID_FOLDER, newest);
    if (data) return { generation: Number(newest.slice(-10)), owner: parseOwner(Buffer.from(data).toString()), files };
  }
  throw new Error("the files store/cluster-* keep changing");
}

/** Returns the generation of a store's newest mark, or 0 if it has none. It takes a single call. @param {Bucket} bucket */
export async function readGeneration(bucket) {
  const newest = markFiles(await bucket.list(ID_FOLDER)).at(-1);
  return newest ? Number(newest.slice(-10)) : 0;
}

/** @param {string} text @returns {Owner} */
function parseOwner(text) {
  const [, cluster, generation, incarnation] = /^[0-9a-f]{8} ([0-9a-f]{32}) (\d{1,9}) ([0-9a-f]{32})\s*$/.exec(text) ?? [];
  return cluster ? { cluster, clusterGeneration: Number(generation), incarnation } : UNKNOWN_OWNER;
}

/**
 * Like `readMark`, but a store without a mark belongs to any other cluster whose backend still uses it.
 * @param {Bucket} bucket @param {Pick<StoreTerms, "incarnation" | "isDevelopment">} terms @returns {Promise<Mark>}
 */
export async function readOwnedMark(bucket, terms) {
  const mark = await readMark(bucket);
  if (mark.generation) return mark;

  for (const { file, incarnation } of presences(mark.files)) {
    const data = incarnation === terms.incarnation ? undefined : await bucket.read(ID_FOLDER, file);
    if (!data) continue;
    const holder = parseHolder(Buffer.from(data).toString());
    const isGone = hasExited(holder) || terms.isDevelopment && predatesBoot(holder);
    if (!isGone) return { generation: 0, owner: { ...UNKNOWN_OWNER, incarnation } };
  }
  return mark;
}

/**
 * Creates a mark, unless the store has one of that generation. Only a later read shows whose mark is the newest.
 * @param {Bucket} bucket @param {number} storeID @param {Mark} mark
 */
export async function writeMark(bucket, storeID, { generation, owner }) {
  const text = `${storeID.toString(16).padStart(8, "0")} ${owner.cluster} ${owner.clusterGeneration} ${owner.incarnation}\n`;
  await bucket.create(ID_FOLDER, `cluster-${String(generation).padStart(10, "0")}`, Buffer.from(text));
}

/**
 * Deletes the old marks, and the files of backends that the terms show to be gone.
 * @param {Bucket} bucket @param {string[]} files a listing that is newer than the terms @param {StoreTerms} terms
 */
export async function tidy(bucket, files, terms) {
  const stale = markFiles(files).slice(0, -KEPT_MARKS);
  for (const { file, incarnation, backend, isClaim } of presences(files)) {
    const isGone = !isClaim && backend <= terms.horizon && !terms.live.includes(backend);
    if (isGone || incarnation !== terms.incarnation) stale.push(file);
  }
  for (const file of stale) await bucket.delete(ID_FOLDER, file);
}

/** Names the file with which a backend shows that it uses a store. @param {string} incarnation @param {bigint} backend */
export const presenceFile = (incarnation, backend) => `running-${incarnation}-${backend.toString(16).padStart(16, "0")}`;

/** @param {Bucket} bucket @param {string} file */
export async function writePresence(bucket, file) {
  await bucket.create(ID_FOLDER, file, Buffer.from(`${JSON.stringify({ host: hostname(), pid: process.pid, machine: machine() })}\n`));
}

/** A claim is the presence of SDK 0.8.0, which has a random number in place of the backend's ID. @param {string[]} files */
function presences(files) {
  return files.flatMap((file) => {
    const [, kind, incarnation, backend] = /^(running|claim)-([0-9a-f]{32})-([0-9a-f]{16})$/.exec(file) ?? [];
    return kind ? [{ file, incarnation, backend: BigInt(`0x${backend}`), isClaim: kind === "claim" }] : [];
  });
}

/** @param {string} text @returns {Holder} */
function parseHolder(text) {
  try {
    return Object(JSON.parse(text));
  } catch {
    return {}; // the holder counts as running
  }
}

/** Reports whether the holder was a process of this machine, and no longer exists. @param {Holder} holder */
function hasExited({ pid, machine: theirs }) {
  if (!theirs || theirs !== machine() || typeof pid !== "number" || pid <= 0) return false;
  try {
    process.kill(pid, 0); // sends no signal
    return false;
  } catch (error) {
    return /** @type {NodeJS.ErrnoException} */ (error).code === "ESRCH";
  }
}

/** Reports whether the holder had this host's name, but another boot ID. A cloned host looks the same. @param {Holder} holder */
function predatesBoot(holder) {
  const [theirHost, theirBoot] = String(holder.machine).split(" ");
  const [host, boot] = machine().split(" ");
  return Boolean(theirBoot && boot) && theirHost === host && theirBoot !== boot;
}

/** Names the scope of this process's ID, or returns "" if that is unknown. Containers and cloned hosts can share a host name. */
function machine() {
  if (process.platform !== "linux") return hostname();
  const scope = pidScope();
  return scope ? `${hostname()} ${scope}` : "";
}
