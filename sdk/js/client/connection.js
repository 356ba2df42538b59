import { CLOSE, CONNECTED, CONT, DATA, HEARTBEAT, HEARTBEAT_ACK, HELLO, MORE, UNRELIABLE, decode, encode } from "./codec.js";
import { BATCH, CHECK, IDLE, JOIN_TIME, MOVABLE, SILENCE, SMALL } from "./limits.js";
/** @import { Frame } from "./codec.js" */
/** @import { Pipe } from "./transport.js" */

/** The functions that end the connections' bursts. `process.exit()` skips microtasks, so it calls them too. @type {Set<() => void>} */
const bursts = new Set();
/** @type {any} */ (globalThis).process?.on?.("exit", () => bursts.forEach((end) => end()));

/** Returns a copy of the parts in one array. @param {Uint8Array[]} parts */
function concat(parts) {
  let length = 0, at = 0;
  for (const part of parts) length += part.length;
  const whole = new Uint8Array(length);
  for (const part of parts) whole.set(part, at), at += part.length;
  return whole;
}

/** Exchanges frames over a pipe. It reassembles messages and closes if the node stops responding. */
export class Connection {
  /** The last round trip in milliseconds. */
  rtt = NaN;
  /** The shortest round trip so far. */
  leastRTT = Infinity;
  /** The last message that heartbeats may acknowledge. */
  ackLimit = Infinity;

  #pipe;
  #on;
  #done = false;
  #joined = false;
  #began = Date.now();
  #lastRead = 0; // time of the last read
  #pingSent = 0; // send time of the pending heartbeat, or 0
  #used = false; // a message was sent or received since the last heartbeat
  #checked = Date.now();
  #late = false; // the timeout was extended after a clock jump, such as a system sleep
  #timer = setInterval(() => this.#check(), CHECK);
  /** What the next write carries. @type {Uint8Array[]} */
  #output = [HELLO]; // it waits for the first frame, because a WebSocket message must hold whole frames
  #arrived = 0; // messages received since the running code began
  #skip = HELLO.length; // bytes of the node's hello to skip
  /** An unfinished frame. @type {Uint8Array} */
  #input = new Uint8Array();
  #message = new Uint8Array(); // an unfinished message
  #filled = 0; // bytes of #message received so far
  #sent = 0; // last unreliable sequence number sent
  #seen = 0; // last unreliable sequence number received
  #question = 0; // the number of the last heartbeat of `isMovable`
  #confirmed = 0; // the number of the last one that the node has answered with yes
  #wake = () => {}; // ends `wait`

  /**
   * @param {Pipe} pipe
   * @param {object} on
   * @param {(frame: Required<Frame>) => void} on.frame receives reassembled messages and all other frames except replies to heartbeats
   * @param {(why: { code: number, reason: string }) => void} on.end is called once
   * @param {() => number} on.backlog returns how many bytes the node may have to read before it can answer
   */
  constructor(pipe, on) {
    this.#pipe = pipe;
    this.#on = on;
    this.transport = pipe.transport;
    pipe.onend = (code, reason) => this.end(code, reason || "The connection to the node broke");
    pipe.onbytes = (b, datagram) => {
      this.#lastRead = Date.now();
      this.#late = false;
      try {
        if (this.#done) return;
        if (datagram) this.#handleFrame(decode(b.subarray(4)));
        else this.#read(b);
      } catch (error) {
        this.end(1006, `Invalid frame from the node: ${/** @type {Error} */ (error).message}`);
      }
    };
  }

  /**
   * Sends a frame. While several messages arrive together, the replies from the second one on share a write, which happens when the
   * running code returns. Any other frame leaves at once, because the program may compute or exit next.
   * @param {Frame} frame @param {boolean} [hasMore] the caller sends another frame next, which can share the write
   */
  send(frame, hasMore) {
    this.#used ||= frame.type === DATA;
    const b = encode(frame);
    if (this.#output.push(b) >= BATCH || b.length > SMALL || !hasMore && this.#arrived < 2) this.#flush();
  }

  #flush() {
    if (this.#output.length) this.#pipe.write(concat(this.#output.splice(0)));
  }

  #endBurst = () => {
    bursts.delete(this.#endBurst);
    this.#arrived = 0;
    this.#flush();
  };

  /** Sends a message, or drops it if it would have to wait. @param {Uint8Array} payload */
  sendUnreliable(payload) {
    this.#used = true;
    const frame = { type: DATA, flags: UNRELIABLE, seq: ++this.#sent, payload };
    if (this.#pipe.datagram) this.#pipe.datagram(encode(frame));
    else if (this.#pipe.waiting() < 16384) this.send(frame);
  }

  /** Sends a heartbeat unless one is pending. */
  ping() {
    if (!this.#joined || this.#pingSent) return;
    this.#pingSent = Date.now();
    this.#used = false;
    this.send({ type: HEARTBEAT });
  }

  /** Asks the node whether the session could continue elsewhere without loss. It counts as a call of `wait`. */
  async isMovable() {
    const began = performance.now();
    this.send({ type: HEARTBEAT, seq: ++this.#question, size: MOVABLE });
    await this.wait(SILENCE);
    if (this.#done || this.#confirmed !== this.#question) return false;
    this.leastRTT = Math.min(this.leastRTT, performance.now() - began);
    return true;
  }

  /** Waits for `time` milliseconds, or until the connection ends, and returns whether it is open. Calls must not overlap. @param {number} time */
  async wait(time) {
    let timer;
    if (!this.#done) await /** @type {Promise<void>} */ (new Promise((resolve) => {
      this.#wake = resolve;
      timer = setTimeout(resolve, Math.max(time, 0));
    }));
    clearTimeout(timer);
    return !this.#done;
  }

  /** Closes the connection without calling `on.end`. */
  leave() {
    if (this.#done) return;
    this.#on.end = () => {};
    this.send({ type: CLOSE, code: 1000 });
    this.end(1000, "");
  }

  /** @param {number} code @param {string} reason */
  end(code, reason) {
    if (this.#done) return;
    this.#done = true;
    clearInterval(this.#timer);
    this.#flush();
    this.#pipe.close();
    this.#wake();
    this.#on.end({ code, reason });
  }

  #check() {
    const now = Date.now(), late = Math.abs(now - this.#checked) > 4 * CHECK;
    this.#checked = now;
    if (!this.#joined) {
      if (Math.abs(now - this.#began) > JOIN_TIME) this.end(1006, "The node does not answer");
    } else if (late && !this.#late) {
      this.#late = true;
      this.#pingSent = this.#lastRead = 0;
      this.ping();
    } else if (!this.#pingSent) {
      if (this.#used || now - this.#lastRead > IDLE) this.ping();
    } else if (now - Math.max(this.#pingSent, this.#lastRead) > SILENCE + this.#on.backlog() / 16) { // assumes at least 16 KB/s
      this.end(1006, "The node does not answer");
    }
  }

  /** @param {Uint8Array} b */
  #read(b) {
    if (this.#input.length) b = concat([this.#input, b]);
    let at = this.#skip;
    while (!this.#done && b.length >= at + 4) {
      const end = at + 4 + ((b[at] * 256 + b[at + 1]) * 256 + b[at + 2]) * 256 + b[at + 3]; // creating a DataView is slow
      if (b.length < end) break;
      this.#skip = 0;
      this.#handleFrame(decode(b.subarray(at + 4, end)));
      at = end;
    }
    this.#input = this.#skip ? b : b.subarray(at);
  }

  /** @param {Required<Frame>} frame */
  #handleFrame(frame) {
    const { type, flags, payload, seq } = frame;
    if (type === HEARTBEAT) this.send({ type: HEARTBEAT_ACK, seq: Math.min(seq, this.ackLimit) });
    if (type === HEARTBEAT_ACK) {
      if (seq) {
        if (frame.size === MOVABLE) this.#confirmed = seq;
        return this.#wake();
      }
      if (this.#pingSent) this.rtt = Date.now() - this.#pingSent;
      if (this.rtt >= 0) this.leastRTT = Math.min(this.leastRTT, this.rtt); // unless the clock was set back
      this.#pingSent = 0;
      return;
    }
    if (type === CONNECTED) {
      this.#joined = true;
      this.rtt = Date.now() - this.#began; // an estimate until the first heartbeat is acknowledged
      this.ping();
    }
    if (type === DATA) {
      this.#used = true;
      if (!this.#arrived++) {
        bursts.add(this.#endBurst);
        Promise.resolve().then(this.#endBurst);
      }
      if (flags & UNRELIABLE) {
        if (seq <= this.#seen) return;
        this.#seen = seq;
      }
      if (flags & (MORE | CONT)) {
        if (!(flags & CONT)) this.#message = new Uint8Array(frame.size), this.#filled = 0;
        this.#message.set(payload, this.#filled);
        this.#filled += payload.length;
        if (flags & MORE) return;
        frame.payload = this.#message;
      }
    }
    this.#on.frame(frame);
  }
}
