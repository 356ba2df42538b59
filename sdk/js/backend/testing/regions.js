import { Transform } from "node:stream";
import { HELLO, OPEN, decode, encode } from "../codec.js";

/** The regions that a test has given to its players. All tests share one node, so the kit rewrites that node's Open frames. */
export class PlayerRegions {
  /** The regions by client ID in hex. @type {Map<string, string>} */
  #regions = new Map();

  /** @param {Buffer} client @param {string} region */
  set(client, region) {
    this.#regions.set(client.toString("hex"), region);
  }

  /** Returns a stream that copies the node's side of one tunnel, and replaces the regions of the players. */
  rewriter() {
    let input = Buffer.alloc(0), hasHello = false;
    const nextSize = () => !hasHello ? HELLO.length : input.length < 4 ? Infinity : 4 + input.readUInt32BE();
    return new Transform({
      transform: (chunk, _, done) => {
        input = Buffer.concat([input, chunk]);
        const output = [];
        for (let size = nextSize(); size <= input.length; size = nextSize()) {
          output.push(hasHello ? this.#rewrite(input.subarray(0, size)) : input.subarray(0, size));
          input = input.subarray(size);
          hasHello = true;
        }
        done(null, output.length ? Buffer.concat(output) : undefined);
      },
    });
  }

  /** @param {Buffer} bytes one frame, with its length */
  #rewrite(bytes) {
    if (bytes[4] !== OPEN) return bytes;
    const frame = decode(bytes.subarray(4)), region = this.#regions.get(Buffer.from(frame.client).toString("hex"));
    return region === undefined ? bytes : encode({ ...frame, payload: withRegion(Buffer.from(frame.payload), region) });
  }
}

/** Returns a JoinBody with another region. @param {Buffer} body @param {string} region */
function withRegion(body, region) {
  const skipField = (/** @type {number} */ at) => at < body.length ? at + 2 + body.readUInt16BE(at) : at;
  let start = 0;
  for (let i = 0; i < 5; i++) start = skipField(start); // the room, name, data, address and transport
  start = skipField(start + 4); // the round trip and the version
  return Buffer.concat([body.subarray(0, start), Buffer.of(0, Buffer.byteLength(region)), Buffer.from(region), body.subarray(skipField(start))]);
}
