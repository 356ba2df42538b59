// Tells which content codings `fetch` has decoded. `fetch` decodes a body but keeps the headers of the encoded one, and each runtime
// decodes other codings.

import zlib from "node:zlib";
/** @import { Transform } from "node:stream" */

const { bun, deno } = process.versions;

/** @param {string} version @param {string} first */
const isAtLeast = (version, first) => version.localeCompare(first, "en", { numeric: true }) >= 0;

/**
 * Maps each content coding that Node's `fetch` decodes to a function that creates its decoder.
 * @type {Map<string, () => Transform>}
 */
const DECODERS = new Map(Object.entries({
  "gzip": zlib.createGunzip, "x-gzip": zlib.createGunzip, "deflate": zlib.createInflate, "br": zlib.createBrotliDecompress, "zstd": zlib.createZstdDecompress,
}));

/**
 * Returns the functions that create the decoders for the Content-Encoding header, in the order in which Node's `fetch` applies them.
 * The list is empty if any coding is unknown.
 * @param {Headers} headers
 */
export function decodersOf(headers) {
  const codings = headers.get("content-encoding")?.toLowerCase().split(",").reverse() ?? [];
  const decoders = codings.flatMap((coding) => DECODERS.get(coding.trim()) ?? []);
  return decoders.length === codings.length ? decoders : [];
}

/**
 * Reports whether a response comes from `fetch`, and no longer has the coding that its headers name. It cannot see that `fetch` has skipped
 * decoding, as with Bun's `decompress: false`, so a handler must then return `new Response(r.body, r)`.
 * @param {Response} response
 */
export function wasDecoded({ url, status, headers }) {
  const coding = url && headers.get("content-encoding");
  if (!coding) return false;
  if (bun) return (isAtLeast(bun, "1.4") ? /^(identity, *)?(gzip|x-gzip|deflate|br|zstd)$/i : /^(gzip|deflate|br|zstd)$/).test(coding);
  // On Deno, only gzip and br count as decoded, from version 2.9 on and never in a partial response. Older versions removed the coding's
  // headers from a response that they had decoded.
  if (deno) return isAtLeast(deno, "2.9") && /^(gzip|br)$/i.test(coding) && status !== 206;
  return decodersOf(headers).length > 0;
}
