import { randomBytes } from "node:crypto";

const PREFIX_SIZE = 8, SIZE = PREFIX_SIZE + 4;

/**
 * Makes and recognizes the kit's own messages, which neither handlers nor tests see. A marker follows a session's earlier messages, so
 * its arrival shows that those have arrived, including the unreliable ones. sdk/sdktest/markers.go is its twin.
 */
export class Markers {
  /** The number of the latest marker, or 0 before the first. */
  latest = 0;
  #prefix = randomBytes(PREFIX_SIZE);

  /** Returns the bytes of the latest marker: the kit's prefix, followed by the marker's number. */
  encode() {
    const marker = Buffer.concat([this.#prefix], SIZE);
    marker.writeUInt32BE(this.latest, PREFIX_SIZE);
    return marker;
  }

  /** Returns the number of a marker, or undefined for any other message. @param {Buffer} message */
  decode(message) {
    const isMarker = message.length === SIZE && this.#prefix.equals(message.subarray(0, PREFIX_SIZE));
    return isMarker ? message.readUInt32BE(PREFIX_SIZE) : undefined;
  }
}
