import { Reader, malformed } from "../../shared/realtime/bytes.js";
import { DeltaCodec } from "../../shared/realtime/delta.js";
import { freeze } from "../../shared/realtime/freeze.js";
import { MAX_HISTORY, readFrameHeader } from "../../shared/realtime/protocol.js";
/** @import { StreamStart } from "../../shared/realtime/protocol.js" */

/**
 * Decodes one stream of frames. It keeps the views that the room may still use as the base of a delta. They are frozen, because a change to
 * one, such as sorting a list, would corrupt all later ones.
 */
export class FrameDecoder {
  newest = 0;
  #codec;
  /** By number, oldest first. @type {Map<number, unknown>} */
  #views = new Map();

  /** @param {StreamStart} start @param {unknown} view */
  constructor({ stream, decimals }, view) {
    this.stream = stream;
    this.#codec = new DeltaCodec(decimals);
    this.#views.set(0, freeze(view));
  }

  /** Returns undefined for a frame that is late or of another stream, and throws for a malformed one. @param {Uint8Array} bytes */
  decode(bytes) {
    const reader = new Reader(bytes), header = readFrameHeader(reader), { number, base } = header, views = this.#views;
    if (header.stream !== this.stream || number <= this.newest || !views.has(base)) return undefined;
    const view = this.#codec.decode(reader, views.get(base));
    if (!reader.isAtEnd) throw malformed();

    this.newest = number;
    views.set(number, view);
    for (const old of views.keys()) {
      if (old < base || old > base && old < number - MAX_HISTORY) views.delete(old);
      else if (old > base) break;
    }
    return { header, view };
  }
}
