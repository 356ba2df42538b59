// Keeps a backend out of a store that another live cluster uses. sdk/internal/commit/guard.go has the same rules and times.

import { randomBytes, randomInt } from "node:crypto";
import { HangError } from "./health.js";
import { waitAtMost } from "../network/nodes.js";
import { IS_DIRECTORY } from "../store/buckets.js";
import { RESPOND_INTERVAL_MS, isProbed, listClaims, probe, removeClaim, writeClaim } from "../store/claims.js";
import { ID_FOLDER, ID_NAME } from "../store/store.js";
/** @import { Log } from "../backend.js" */
/** @import { Claim } from "../store/claims.js" */
/** @import { Bucket } from "../store/store.js" */

/**
 * @typedef {object} GuardedBackend
 * @property {() => number} storeID
 * @property {() => boolean} hasLease
 * @property {() => boolean} hasRooms
 */

/** The key that marks a test kit's bucket. Its backend respects claims but makes none, because parallel tests may share a store. */
export const MAKES_NO_CLAIM = Symbol("makesNoClaim");

/** The time after which a call to a server is abandoned, because its connection may be dead. */
const CALL_MS = 10_000;
/** How long a backend waits for the removal of its claim. */
const RELEASE_MS = 1000;
/** How long a backend keeps its claim without a lease, so that an outage of its nodes does not admit another cluster. */
const DETACHED_MS = 300_000;
/** The number of its own cluster's claims that a starting backend probes, so that those of crashed backends do not pile up. */
const SWEPT_CLAIMS = 4;

/** Another cluster uses the store. */
export class StoreInUseError extends Error {}

export class StoreGuard {
  #bucket;
  #name;
  #whileIdle;
  #makesClaim;
  #backend;
  #log;
  #id = randomBytes(8).toString("hex");
  /** The backend's membership of its current cluster. @type {{ cluster: string, stop: AbortController, admitted: Promise<void>, ended: Promise<void> } | undefined} */
  #term;
  #isWatchingIntruder = false;

  /** @param {Bucket} bucket @param {"always" | "active" | undefined} mode @param {GuardedBackend} backend @param {Log} log */
  constructor(bucket, mode, backend, log) {
    const isDirectory = IS_DIRECTORY in bucket;
    this.#bucket = isDirectory ? bucket : withTimeouts(bucket); // each abandoned call to a hung mount would occupy a thread
    this.#name = bucket.location === undefined ? "the store" : `the store ${JSON.stringify(bucket.location)}`;
    this.#whileIdle = mode ? mode === "always" : isDirectory;
    this.#makesClaim = !(MAKES_NO_CLAIM in bucket);
    this.#backend = backend;
    this.#log = log;
  }

  /**
   * Resolves once the backend may use the store for a cluster, and keeps a claim from then on. It rejects with a StoreInUseError, or
   * with another error if `leave` comes first. Further calls for the same cluster return the same promise.
   * @param {string} cluster
   */
  enter(cluster) {
    if (this.#term?.cluster === cluster) return this.#term.admitted;
    const claim = { cluster, backend: this.#id }, stop = new AbortController();
    const siblings = this.leave().then(() => this.#admit(claim, stop.signal));
    const ended = siblings.then((others) => this.#makesClaim ? this.#keep(claim, others, stop.signal) : undefined, () => {});
    this.#term = { cluster, stop, admitted: siblings.then(() => {}), ended };
    return this.#term.admitted;
  }

  /** Removes the backend's claim, so that a successor need not wait for it. */
  async leave() {
    if (!this.#term) return;
    this.#term.stop.abort();
    await waitAtMost(RELEASE_MS, this.#term.ended);
  }

  /**
   * Waits until no other cluster has a claim, and returns the claims of the backend's own cluster. One of those admits the backend
   * immediately, so that an intruder cannot keep a cluster from restarting its backends.
   * @param {Claim} own @param {AbortSignal} signal
   */
  async #admit(own, signal) {
    for (let hasWarned = false, isWaiting = false; ;) {
      if (signal.aborted) throw new Error("the backend has left its cluster");
      try {
        const claims = (await listClaims(this.#bucket)).filter(({ backend }) => backend !== own.backend);
        const siblings = claims.filter(({ cluster }) => cluster === own.cluster);
        if (siblings.length || !claims.length) return siblings;

        const { live, unresponsive } = await probe(this.#bucket, claims, signal);
        if (live && !live.isDetached) throw new StoreInUseError(this.#explain(own, live));
        if (live && !isWaiting) {
          isWaiting = true;
          this.#log.warn(`trunkline: a backend on the host ${JSON.stringify(live.host)} uses ${this.#name} and has lost its cluster, ${short(live)}. `
            + `Rooms wait up to ${DETACHED_MS / 60_000} minutes for it to reconnect. If this cluster replaces that one, stop that backend`);
        }
        if (live) await pause(signal); // lets other waiting backends see the response too
        if (unresponsive.length) {
          this.#log.warn(`trunkline: the cluster ${short(unresponsive[0])} has used ${this.#name} and does not respond, so this cluster takes it over`);
        }
      } catch (error) {
        if (error instanceof StoreInUseError) throw error;
        if (!hasWarned && !signal.aborted) this.#log.warn(`trunkline: cannot check whether another cluster uses ${this.#name}, retrying: ${error}`);
        hasWarned = true;
        await pause(signal);
      }
    }
  }

  /** @param {Claim} own @param {Claim & { host: string }} live */
  #explain(own, live) {
    return `${this.#name} is in use by another cluster: a backend on the host ${JSON.stringify(live.host)} serves the cluster ${short(live)}, `
      + `and this backend's cluster is ${short(own)}. This backend has stopped, so that it does not damage that cluster's rooms. `
      + "Give it a store of its own, for example with another DATABASE_URL. If this cluster replaces the other one, stop the other one's backends first";
  }

  /**
   * Writes the claim, and responds to probes until the signal aborts. It never stops the backend, and leaves the store's failures to
   * the StoreMonitor.
   * @param {Claim} claim @param {Claim[]} siblings @param {AbortSignal} signal
   */
  async #keep(claim, siblings, signal) {
    const bucket = this.#bucket;
    let mayExist = false, isWritten = false;
    void this.#sweep(siblings, signal).catch(() => {});

    for (let unleasedMs = 0; !signal.aborted; unleasedMs = this.#backend.hasLease() ? 0 : unleasedMs + RESPOND_INTERVAL_MS) {
      try {
        if (unleasedMs >= DETACHED_MS && mayExist) { // the cluster may be gone
          isWritten = false;
          await removeClaim(bucket, claim);
          mayExist = false;
        } else if (unleasedMs < DETACHED_MS && (!isWritten || await this.#mustRespond(claim, unleasedMs > 0)) && await this.#hasOwnStore()) {
          mayExist = true;
          await writeClaim(bucket, claim, unleasedMs > 0);
          isWritten = true;
          void this.#watchIntruder(claim, signal);
        }
      } catch {
        // the next round retries
      }
      await pause(signal);
    }
    if (mayExist) await removeClaim(bucket, claim).catch(() => {});
  }

  /** A detached backend has evicted its rooms, so it only looks idle. @param {Claim} claim @param {boolean} isDetached */
  async #mustRespond(claim, isDetached) {
    return (this.#whileIdle || this.#backend.hasRooms() || isDetached) && isProbed(this.#bucket, claim);
  }

  /** A claim in the empty directory below a lost mount would make that look like a used store. */
  async #hasOwnStore() {
    return parseInt(String(await this.#bucket.read(ID_FOLDER, ID_NAME)), 16) === this.#backend.storeID();
  }

  /**
   * Reports another cluster's claims, and probes them until they are gone. Those of dead backends would admit that cluster again.
   * @param {Claim} own @param {AbortSignal} signal
   */
  async #watchIntruder(own, signal) {
    if (this.#isWatchingIntruder) return;
    this.#isWatchingIntruder = true;
    for (let hasReported = false; !signal.aborted; await pause(signal)) {
      try {
        const others = (await listClaims(this.#bucket)).filter(({ cluster, backend }) => cluster !== own.cluster && backend !== own.backend);
        if (!others.length) break;
        if (!hasReported) {
          this.#log.error(`trunkline: the cluster ${short(others[0])} has claimed ${this.#name} too, and may take rooms from this cluster, `
            + `${short(own)}; stop the backends of one of them. Their hosts are named in the files store/claim-*`);
        }
        hasReported = true;
        await probe(this.#bucket, others, signal);
      } catch {
        // the next round retries
      }
    }
    this.#isWatchingIntruder = false;
  }

  /** @param {Claim[]} siblings @param {AbortSignal} signal */
  async #sweep(siblings, signal) {
    const sample = Array.from({ length: Math.min(siblings.length, SWEPT_CLAIMS) }, () => siblings.splice(randomInt(siblings.length), 1));
    await Promise.all(sample.map((claims) => probe(this.#bucket, claims, signal)));
  }
}

/** Shortens a cluster's incarnation as `trunkline status` does. @param {Claim} claim */
const short = ({ cluster }) => cluster.slice(0, 12);

/** Waits for RESPOND_INTERVAL_MS, or until the signal aborts. @param {AbortSignal} signal @returns {Promise<void>} */
function pause(signal) {
  return new Promise((resolve) => {
    const end = () => {
      clearTimeout(timer);
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, RESPOND_INTERVAL_MS).unref();
    signal.addEventListener("abort", end);
    if (signal.aborted) end();
  });
}

/** @param {Bucket} bucket @returns {Bucket} */
function withTimeouts(bucket) {
  /** @template T @param {Promise<T>} call @returns {Promise<T>} */
  const limit = (call) => new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new HangError()), CALL_MS).unref();
    void Promise.resolve(call).then(resolve, reject).finally(() => clearTimeout(timer));
  });
  return {
    create: (folder, name, data) => limit(bucket.create(folder, name, data)),
    read: (folder, name) => limit(bucket.read(folder, name)),
    list: (folder) => limit(bucket.list(folder)),
    delete: (folder, name) => limit(bucket.delete(folder, name)),
  };
}
