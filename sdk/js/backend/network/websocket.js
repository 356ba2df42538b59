// Carries a tunnel's byte stream in the binary frames of a WebSocket, for a node's client port. internal/network/websocket does the same in Go.

import { createHash, randomBytes, randomFillSync } from "node:crypto";
import { Duplex } from "node:stream";
import { DialError, exchange } from "./outbound.js";

export const TUNNEL_PATH = "/tunnel/v1";
const SUBPROTOCOL = "trunkline.tunnel.v1";
/** The text that follows the handshake's key in the hash for Sec-WebSocket-Accept (RFC 6455 §1.3). */
const ACCEPT_SUFFIX = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
const CONTINUATION = 0, BINARY = 2, CLOSE = 8, PING = 9, PONG = 10;
const FINAL = 0x80, MASKED = 0x80, MAX_CONTROL = 125;
/** The largest payload of an outgoing frame. Some proxies buffer whole frames. */
const MAX_FRAME = 0xffff;

/** The advice for each status with which a client port refuses a tunnel, as in internal/tunnel/dial.go. @type {Record<number, string>} */
const HINTS = {
  400: "use wss://, because the node or its proxy may require TLS",
  403: "the node needs --client-port-tunnels on, or a proxy forbids the request",
  404: "check the host and the path, or use the node's tunnel port",
  429: "this address has too many connections",
  503: "the node is not ready, or is draining",
};

/**
 * Makes the WebSocket handshake on a connection, and returns the tunnel's byte stream. If the server refuses or answers wrongly, it
 * destroys the socket and throws a DialError with advice.
 * @param {Duplex} socket @param {URL} url
 */
export async function upgrade(socket, url) {
  const key = randomBytes(16).toString("base64");
  const { statusCode = 0, headers } = await exchange(socket, {
    path: url.pathname,
    headers: {
      "Host": url.host, "Connection": "Upgrade", "Upgrade": "websocket",
      "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": key, "Sec-WebSocket-Protocol": SUBPROTOCOL,
    },
  });

  const accept = createHash("sha1").update(key + ACCEPT_SUFFIX).digest("base64");
  if (statusCode === 101 && headers["sec-websocket-accept"] === accept && headers["sec-websocket-protocol"] === SUBPROTOCOL) {
    return new FrameStream(socket);
  }

  socket.destroy();
  const cause = statusCode === 101 ? "the server did not choose the tunnel's subprotocol" : `unexpected HTTP response status: ${statusCode}`;
  const hint = HINTS[statusCode] ?? "check that the URL leads to a node's client port, and that proxies pass WebSockets";
  throw new DialError(`open a WebSocket to ${url}: ${cause}; ${hint}`, statusCode);
}

/** @param {number} opcode @param {Uint8Array} payload at most MAX_FRAME bytes */
function encodeFrame(opcode, payload) {
  const size = payload.length, start = size < 126 ? 6 : 8, frame = Buffer.allocUnsafe(start + size);
  frame[0] = FINAL | opcode;
  frame[1] = MASKED | Math.min(size, 126);
  if (size >= 126) frame.writeUInt16BE(size, 2);
  const mask = randomFillSync(frame.subarray(start - 4, start));
  for (let i = 0; i < size; i++) frame[start + i] = payload[i] ^ mask[i & 3];
  return frame;
}

/** The client's end of a WebSocket, as a byte stream. It ignores the boundaries of messages, and so buffers none. */
export class FrameStream extends Duplex {
  #socket;
  /** The received bytes of a frame header or control frame that is still incomplete. @type {Buffer} */
  #unfinished = Buffer.alloc(0);
  /** The number of payload bytes of the current data frame that have yet to arrive. */
  #remaining = 0;
  #ended = false;

  /** @param {Duplex} socket */
  constructor(socket) {
    super({ allowHalfOpen: false });
    this.#socket = socket;
    this.on("error", () => {}); // until the tunnel listens, `destroyed` shows a failure
    socket.on("error", (error) => this.destroy(error)).on("close", () => this.#endInput());
    socket.on("data", (/** @type {Buffer} */ chunk) => this.#decode(chunk));
  }

  /** @returns {number | undefined} */
  get localPort() {
    return /** @type {import("node:net").Socket} */ (this.#socket).localPort;
  }

  /** @param {Buffer} chunk */
  #decode(chunk) {
    let input = this.#unfinished.length ? Buffer.concat([this.#unfinished, chunk]) : chunk;
    for (let used = 1; used && input.length && !this.#ended && !this.destroyed; input = input.subarray(used)) {
      if (!this.#remaining) {
        used = this.#beginFrame(input);
        continue;
      }
      used = Math.min(this.#remaining, input.length);
      this.#remaining -= used;
      if (!this.push(input.subarray(0, used))) this.#socket.pause();
    }
    this.#unfinished = this.#ended ? Buffer.alloc(0) : input;
  }

  /**
   * Consumes the header of a data frame, whose payload length it stores, or a whole control frame. It answers a ping, and ends the input at
   * a close. It returns the number of bytes consumed, or 0 for an incomplete or invalid frame. An invalid frame also destroys the stream.
   * @param {Buffer} input
   */
  #beginFrame(input) {
    if (input.length < 2) return 0;
    const opcode = input[0] & ~FINAL, short = input[1], isData = opcode === BINARY || opcode === CONTINUATION;
    if (isData ? short & MASKED : opcode < CLOSE || opcode > PONG || short > MAX_CONTROL) {
      this.destroy(new Error(`invalid WebSocket frame with the header ${input.toString("hex", 0, 2)}`));
      return 0;
    }

    const size = !isData ? 2 + short : short === 127 ? 10 : short === 126 ? 4 : 2;
    if (input.length < size) return 0;
    if (isData) this.#remaining = short === 127 ? Number(input.readBigUInt64BE(2)) : short === 126 ? input.readUInt16BE(2) : short;
    else if (opcode === CLOSE) this.#endInput();
    else if (opcode === PING && this.#socket.writable) this.#socket.write(encodeFrame(PONG, input.subarray(2, size)));
    return size;
  }

  #endInput() {
    if (this.#ended) return;
    this.#ended = true;
    this.push(null);
    this.read(0); // a stream without a reader must end too
  }

  _read() {
    this.#socket.resume();
  }

  /** @param {Buffer} chunk @param {string} _ @param {(error?: Error | null) => void} done */
  _write(chunk, _, done) {
    this._writev([{ chunk }], done);
  }

  /** @param {{ chunk: Buffer }[]} chunks @param {(error?: Error | null) => void} done */
  _writev(chunks, done) {
    const frames = [];
    for (const { chunk } of chunks) {
      for (let at = 0; at < chunk.length; at += MAX_FRAME) frames.push(encodeFrame(BINARY, chunk.subarray(at, at + MAX_FRAME)));
    }
    this.#socket.write(frames.length === 1 ? frames[0] : Buffer.concat(frames), done);
  }

  /** @param {() => void} done */
  _final(done) {
    if (!this.#socket.writable) return done();
    this.#socket.end(encodeFrame(CLOSE, Buffer.of(1000 >> 8, 1000 & 0xff)), () => done());
  }

  /** @param {Error | null} error @param {(error: Error | null) => void} done */
  _destroy(error, done) {
    this.#socket.destroy();
    done(error);
  }
}
