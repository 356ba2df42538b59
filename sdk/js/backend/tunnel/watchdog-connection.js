// A TLS or WebSocket stream finishes each write in a later turn of the event loop, so a blocked process may be unable to write to its
// tunnel. This second connection to the node stays idle, and is therefore always ready for one write.

import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { HELLO, encode } from "../codec.js";
import { nthPause } from "../pacing/backoff.js";
import { TRACE, TRACE_WATCHDOG } from "./bodies.js";
/** @import { Duplex } from "node:stream" */
/** @import { Frame } from "../codec.js" */

const MIN_BACKOFF_MS = 100, MAX_BACKOFF_MS = 10_000;

/** Keeps one watchdog connection open for a tunnel. `go doc ./wire` describes the exchange. */
export class WatchdogConnection {
  /** Set once the node has accepted the connection. @type {Duplex | undefined} */
  socket;
  #send;
  #dial;
  #ended = new AbortController();
  #failures = 0;
  #cancelDial = () => {};

  /** @param {(frame: Frame) => void} send writes to the tunnel @param {() => { result: Promise<{ socket: Duplex } | Error>, cancel(): void }} dial */
  constructor(send, dial) {
    this.#send = send;
    this.#dial = dial;
  }

  /** Announces a new key. A node that supports watchdog connections echoes it. */
  announce() {
    this.#send({ type: TRACE, size: TRACE_WATCHDOG, client: randomBytes(16) });
  }

  /** Connects with the key that the node has echoed, and announces another after a failure. @param {Uint8Array} key */
  async open(key) {
    const greeting = Buffer.concat([HELLO, encode({ type: TRACE, size: TRACE_WATCHDOG, client: key })]), attempt = this.#dial();
    this.#cancelDial = () => attempt.cancel();
    const dialed = await attempt.result;
    if (!(dialed instanceof Error) && !dialed.socket.destroyed) await this.#use(dialed.socket, greeting);

    this.socket = undefined;
    this.#failures++; // a load balancer may have chosen another node
    const { signal } = this.#ended;
    await sleep(nthPause(this.#failures, MIN_BACKOFF_MS, MAX_BACKOFF_MS), undefined, { signal }).then(() => this.announce(), () => {});
  }

  /** Resolves when the connection has closed. @param {Duplex} socket @param {Buffer} greeting */
  #use(socket, greeting) {
    socket.on("error", () => {}).on("data", () => {
      this.socket = socket;
      this.#failures = 0;
    });
    socket.write(greeting);
    return new Promise((resolve) => socket.on("close", resolve));
  }

  close() {
    this.#ended.abort();
    this.#cancelDial(); // also closes an open connection
  }
}
