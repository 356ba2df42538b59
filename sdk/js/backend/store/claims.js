// The files with which a backend shows that its cluster uses a store. docs/internals/design/store.md explains the rules, which
// internal/protocol/claims shares.

import { readFileSync, readlinkSync } from "node:fs";
import { hostname } from "node:os";
import { ID_FOLDER } from "./store.js";
/** @import { Bucket } from "./store.js" */

/** @typedef {{ cluster: string, backend: string }} Claim the cluster's incarnation and a random ID of the backend, in hexadecimal */
/** @typedef {{ host?: unknown, pid?: unknown, machine?: unknown }} Holder the content of a claim's file */

/** How often a backend looks for a probe, and how long a prober waits for the response. */
export const RESPOND_INTERVAL_MS = 1000, PROBE_MS = 10_000;
const PROBE_STEP_MS = 100;
/** The response of a holder that has lost its cluster. */
const DETACHED = "detached\n";

/** @param {Claim} claim */
const claimFile = ({ cluster, backend }) => `claim-${cluster}-${backend}`;
/** @param {Claim} claim */
const aliveFile = ({ cluster, backend }) => `alive-${cluster}-${backend}`;

/** @param {Bucket} bucket @returns {Promise<Claim[]>} */
export async function listClaims(bucket) {
  return (await bucket.list(ID_FOLDER)).flatMap((file) => {
    const [, cluster, backend] = /^claim-([0-9a-f]{32})-([0-9a-f]{16})$/.exec(file) ?? [];
    return cluster ? [{ cluster, backend }] : [];
  });
}

/** Writes a claim for this process, which also responds to a probe. @param {Bucket} bucket @param {Claim} claim @param {boolean} isDetached */
export async function writeClaim(bucket, claim, isDetached) {
  await bucket.create(ID_FOLDER, claimFile(claim), Buffer.from(`${JSON.stringify({ host: hostname(), pid: process.pid, machine: machine() })}\n`));
  await bucket.create(ID_FOLDER, aliveFile(claim), Buffer.from(isDetached ? DETACHED : "alive\n"));
}

/** Reports whether a claim must be written again. @param {Bucket} bucket @param {Claim} claim */
export const isProbed = async (bucket, claim) => !await bucket.read(ID_FOLDER, aliveFile(claim));

/** The order lets a holder notice the removal, even if it has just responded. @param {Bucket} bucket @param {Claim} claim */
export async function removeClaim(bucket, claim) {
  await bucket.delete(ID_FOLDER, claimFile(claim));
  await bucket.delete(ID_FOLDER, aliveFile(claim));
}

/**
 * Asks the holders of some claims for a sign of life. `live` is the first that responds. If none does, the claims are removed, and
 * `unresponsive` has those whose holder has not provably stopped.
 * @param {Bucket} bucket @param {Claim[]} claims @param {AbortSignal} signal
 * @returns {Promise<{ live?: Claim & { host: string, isDetached: boolean }, unresponsive: Claim[] }>}
 */
export async function probe(bucket, claims, signal) {
  const held = await Promise.all(claims.map(async (claim) => ({ ...claim, holder: await readHolder(bucket, claim) })));
  let waiting = held.filter(({ holder }) => !hasExited(holder));
  await Promise.all(waiting.map((claim) => bucket.delete(ID_FOLDER, aliveFile(claim))));

  // Steps are counted, so that a pause of this process does not use up the time. A slow listing counts as several, within limits.
  for (let waited = 0; waiting.length && waited < PROBE_MS;) {
    const start = performance.now();
    await new Promise((resolve) => void setTimeout(resolve, PROBE_STEP_MS));
    signal.throwIfAborted();
    const files = new Set(await bucket.list(ID_FOLDER));
    const live = waiting.find((claim) => files.has(aliveFile(claim)));
    const response = live && await bucket.read(ID_FOLDER, aliveFile(live)); // another prober may have deleted it again
    if (live && response) {
      return { live: { ...live, host: String(live.holder.host ?? "").slice(0, 255), isDetached: Buffer.from(response).toString() === DETACHED }, unresponsive: [] };
    }
    waiting = waiting.filter((claim) => files.has(claimFile(claim)));
    waited = live ? 0 : waited + Math.min(Math.max(performance.now() - start, PROBE_STEP_MS), PROBE_MS / 10);
  }

  await Promise.all(claims.map((claim) => removeClaim(bucket, claim)));
  return { unresponsive: waiting };
}

/** @param {Bucket} bucket @param {Claim} claim @returns {Promise<Holder>} */
async function readHolder(bucket, claim) {
  const data = await bucket.read(ID_FOLDER, claimFile(claim));
  try {
    return Object(JSON.parse(String(data)));
  } catch {
    return {}; // the holder can still respond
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

/** Names the scope of this process's ID, or returns "" if that is unknown. Containers and cloned hosts can share a host name. */
function machine() {
  if (process.platform !== "linux") return hostname();
  try {
    return `${hostname()} ${readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim()} ${readlinkSync("/proc/self/ns/pid")}`;
  } catch {
    return "";
  }
}
