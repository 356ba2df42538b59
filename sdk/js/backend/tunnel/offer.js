// Encodes the backend's Offer frame. wire/identity.go has the same layout.

import { createHash } from "node:crypto";
import { pidScope } from "../pid-scope.js";
import { MORE_FEATURES } from "./bodies.js";
/** @import { Duplex } from "node:stream" */

/**
 * Returns the features that the backend offers and, on Linux, the identity by which a node on this machine sees that the process has exited.
 * @param {Duplex & { localPort?: number }} socket the tunnel's
 * @returns {Uint8Array}
 */
export function encodeOffer({ localPort }) {
  const scope = localPort && pidScope();
  if (!scope) return Uint8Array.of(MORE_FEATURES);

  const head = Buffer.alloc(12);
  head[0] = MORE_FEATURES;
  head.writeUInt32BE(process.pid, 8);
  return Buffer.concat([head, createHash("sha256").update(`${scope} ${localPort}`).digest().subarray(0, 16)]);
}
