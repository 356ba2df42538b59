// The exchange in which a backend reports on its store, and its node responds with the cluster's terms. wire/store_marks.go has the layout.

import { MORE_STORE_TERMS, TRACE } from "./bodies.js";
/** @import { Frame } from "../codec.js" */
/** @import { Tunnel } from "./tunnel.js" */

/**
 * @typedef {object} StoreTerms
 * @property {boolean} isDevelopment whether the cluster owns no store, and uses only those without an owner
 * @property {boolean} adopt whether an operator has told the backend to take its store, whatever its mark
 * @property {string} cluster the ID that the cluster keeps through all its incarnations
 * @property {string} incarnation
 * @property {number} clusterGeneration rises with each restore and recovery
 * @property {number} store the ID of the app's store, or 0
 * @property {number} generation the highest that a backend has reported for that store
 * @property {bigint[]} live the app's backends
 * @property {bigint} horizon any other backend with an ID up to this one is gone
 */

/** What a backend reports on its store. UNCHECKED changes nothing. */
export const SOUND = 0, UNCHECKED = 1, FOREIGN = 2, OUTDATED = 3;
/** The kinds of Trace frames. */
export const STORE_REPORT = 34, STORE_TERMS = 35;

const FIXED_SIZE = 53;
const TERMS_TIMEOUT_MS = 3000;

/** The node has not responded to a report. */
export class NoTermsError extends Error {}

/** Exchanges reports for terms on one tunnel, one at a time. */
export class NodeLink {
  #tunnel;
  #lastNumber = 0;
  /** @type {(terms: StoreTerms | undefined) => void} */
  #settle = () => {};

  /** @param {Pick<Tunnel, "send" | "cluster" | "backendID" | "moreFeatures">} tunnel */
  constructor(tunnel) {
    this.#tunnel = tunnel;
    this.cluster = tunnel.cluster ?? "";
    this.backend = tunnel.backendID;
    this.hasTerms = Boolean(tunnel.moreFeatures & MORE_STORE_TERMS);
    /** Changes whenever the backend must look at its store again. */
    this.key = `${this.cluster} ${this.backend} ${this.hasTerms}`;
  }

  /**
   * Tells the node a verdict, and returns terms that are newer than the call. With a node that has no terms, the backend respects the
   * store's owner, but writes no mark.
   * @param {{ fault: number, generation?: number }} verdict @returns {Promise<StoreTerms>}
   */
  report({ fault, generation = 0 }) {
    if (!this.hasTerms) return Promise.resolve({ ...decodeTerms(Buffer.alloc(FIXED_SIZE)), isDevelopment: true, incarnation: this.cluster });
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => this.abandon(), TERMS_TIMEOUT_MS).unref();
      this.#settle = (terms) => {
        clearTimeout(timer);
        if (terms) resolve(terms);
        else reject(new NoTermsError());
      };
      this.#lastNumber++;
      this.#tunnel.send({ type: TRACE, size: STORE_REPORT, index: this.#lastNumber, code: fault, epoch: BigInt(generation) });
    });
  }

  /** @param {Pick<Required<Frame>, "index" | "user">} frame */
  receive({ index, user }) {
    const isValid = user.length >= FIXED_SIZE && (user.length - FIXED_SIZE) % 8 === 0;
    if (isValid && index === this.#lastNumber) this.#settle(decodeTerms(Buffer.from(user)));
  }

  /** Fails the open report, if any. */
  abandon() {
    this.#settle(undefined);
  }
}

/** @param {Buffer} body @returns {StoreTerms} */
function decodeTerms(body) {
  return {
    isDevelopment: Boolean(body[0] & 1),
    adopt: Boolean(body[0] & 2),
    cluster: body.toString("hex", 1, 17),
    incarnation: body.toString("hex", 17, 33),
    clusterGeneration: body.readUInt32BE(33),
    store: body.readUInt32BE(37),
    generation: body.readUInt32BE(41),
    horizon: body.readBigUInt64BE(45),
    live: Array.from({ length: (body.length - FIXED_SIZE) / 8 }, (_, i) => body.readBigUInt64BE(FIXED_SIZE + 8 * i)),
  };
}
