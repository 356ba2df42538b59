// The client's side of the native protocol, over TCP. The kit cannot use @trunkline/client, which a backend's project may lack, which
// needs a WebSocket, and which decides by itself when to reconnect. docs/reference/protocols.md describes the frames.

import { randomBytes } from "node:crypto";
import { connect } from "node:net";
import { CloseError } from "../checks.js";
import {
  ACK, CLOSE, CONNECT, CONNECTED, CONT, DATA, FRAGMENT, GAP, HEARTBEAT, HEARTBEAT_ACK, HELLO, LOST, MORE, REPEAT, RESUMED, UNRELIABLE, decode, encode,
} from "../codec.js";
import { quote } from "./journal.js";
import { HOST } from "./node.js";
/** @import { Socket } from "node:net" */
/** @import { Frame } from "../codec.js" */
/** @import { Markers } from "./markers.js" */
/** @import { PlayerEvents } from "./player.js" */

/** @typedef {{ port: number, app: string, room: string, token: string, region?: string, version?: string }} Address */
/** @typedef {PlayerEvents & { note(event: string): void, changed(): void }} SessionEvents */

/** The interval of heartbeats, which are needed because a node closes a connection that stays silent. */
const HEARTBEAT_MS = 5000;

/** One client's session in a room, across its connections. */
export class ClientSession {
  /** @type {"connecting" | "connected" | "dropped" | "closed"} */
  status = "dropped";
  /** Why the session has ended. @type {CloseError | undefined} */
  end;
  /** The sequence number up to which the client's reliable messages are acknowledged or reported as lost. */
  completed = 0;
  /** The number of the latest marker that has arrived. */
  marker = 0;
  id = randomBytes(16);

  #address;
  #events;
  #markers;
  /** @type {Socket | undefined} */
  #socket;
  #joined = false;
  /** The sent messages that the backend has not acknowledged, kept for a resend. @type {{ seq: number, data: Buffer }[]} */
  #kept = [];
  #lastSent = 0;
  #lastUnreliable = 0;
  /** Whether the last message that the client has sent was unreliable. */
  #endsUnreliably = false;
  #lastReceived = 0;
  /** The fragments so far of the message that is arriving. @type {Uint8Array[]} */
  #fragments = [];

  /** @param {Address} address @param {SessionEvents} events @param {Markers} markers */
  constructor(address, events, markers) {
    this.#address = address;
    this.#events = events;
    this.#markers = markers;
  }

  connect() {
    const { port, app, room, token, version = "" } = this.#address;
    const socket = connect({ port, host: HOST, noDelay: true });
    const heartbeats = setInterval(() => this.#write({ type: HEARTBEAT }), HEARTBEAT_MS).unref();
    this.#socket = socket;
    this.status = "connecting";

    let input = Buffer.alloc(0), start = HELLO.length;
    socket.on("data", (/** @type {Buffer} */ chunk) => {
      input = Buffer.concat([input, chunk]);
      while (this.#socket === socket && input.length >= start + 4) {
        const end = start + 4 + input.readUInt32BE(start);
        if (input.length < end) break;
        this.#handle(decode(input.subarray(start + 4, end)));
        input = input.subarray(end);
        start = 0;
      }
      this.#events.changed();
    });

    socket.on("error", () => {}); // "close" follows
    socket.on("close", () => {
      clearInterval(heartbeats);
      if (this.#socket === socket) this.#finish(new CloseError(1006, "The connection to the node broke"));
    });

    socket.write(HELLO);
    this.#write({
      type: CONNECT, flags: this.#joined ? RESUMED : 0, app: Buffer.from(app, "hex"), client: this.id, name: Buffer.from(room),
      token: Buffer.from(token), version: Buffer.from(version), next: this.#kept[0]?.seq ?? this.#lastSent + 1, seen: this.#lastReceived,
    });
  }

  /** Breaks the connection without a goodbye. */
  drop() {
    this.#socket?.destroy();
    this.#socket = undefined;
    if (!this.end) this.status = "dropped";
  }

  leave() {
    this.#write({ type: CLOSE, code: 1000 });
    this.#finish(new CloseError(1000, "Left"));
  }

  /**
   * Numbers a reliable message, keeps it until it is acknowledged, and writes it now if the session is connected. It returns the number.
   * @param {Buffer} data
   */
  send(data) {
    const message = { seq: ++this.#lastSent, data };
    this.#kept.push(message);
    this.#endsUnreliably = false;
    if (this.status === "connected") this.#writeMessage(message);
    return message.seq;
  }

  /** @param {Buffer} payload */
  sendUnreliable(payload) {
    if (this.status !== "connected") return;
    this.#write({ type: DATA, flags: UNRELIABLE, seq: ++this.#lastUnreliable, payload });
    this.#endsUnreliably = true;
  }

  /**
   * Asks the backend to acknowledge all messages so far, if the session is connected. An unreliable message gets no acknowledgement, so if
   * the last one was unreliable, it first sends a reliable marker.
   */
  flush() {
    if (this.status !== "connected") return;
    if (this.#endsUnreliably) this.send(this.#markers.encode());
    if (!this.isFlushed) this.askForAck();
  }

  /** Whether each reliable message of this session is acknowledged or lost. It is also true while the session is not connected. */
  get isFlushed() {
    return this.status !== "connected" || this.completed >= this.#lastSent;
  }

  /** Sends a heartbeat that makes the backend commit and acknowledge the messages so far, without waiting for its `saveEvery`. */
  askForAck() {
    if (this.status === "connected") this.#write({ type: HEARTBEAT, index: this.#lastSent });
  }

  /** @param {Required<Frame>} frame */
  #handle(frame) {
    switch (frame.type) {
      case CONNECTED:
        this.status = "connected";
        this.#joined = true;
        this.#complete(frame.next - 1);
        return this.#resend(frame.next);
      case DATA:
        return this.#receive(frame);
      case ACK:
        return this.#complete(frame.seq);
      case REPEAT:
        return this.#resend(frame.seq);
      case GAP:
        this.#lastReceived = frame.seq - 1;
        this.#events.note("may have missed messages");
        return this.#events.gap();
      case LOST:
        this.#complete(frame.seq - 1);
        this.#events.note("was told that a message is lost");
        return this.#events.lost();
      case HEARTBEAT:
        return this.#write({ type: HEARTBEAT_ACK, seq: frame.seq });
      case CLOSE:
        return this.#finish(new CloseError(frame.code, String(frame.payload)));
    }
  }

  /** @param {Required<Frame>} frame */
  #receive({ flags, seq, payload }) {
    if (flags & UNRELIABLE) return this.#events.message(Buffer.from(payload));
    if (!(flags & CONT)) this.#fragments = [];
    this.#fragments.push(payload);
    if (flags & MORE || seq <= this.#lastReceived) return;

    this.#lastReceived = seq;
    const message = Buffer.concat(this.#fragments), marker = this.#markers.decode(message);
    if (marker === undefined) this.#events.message(message);
    else this.marker = marker;
  }

  /** @param {number} seq */
  #complete(seq) {
    this.completed = Math.max(this.completed, seq);
    this.#kept = this.#kept.filter((message) => message.seq > seq);
  }

  /** @param {number} first */
  #resend(first) {
    for (const message of this.#kept) if (message.seq >= first) this.#writeMessage(message);
  }

  /** @param {{ seq: number, data: Buffer }} message */
  #writeMessage({ seq, data }) {
    for (let at = 0; at === 0 || at < data.length; at += FRAGMENT) {
      const flags = (at > 0 ? CONT : 0) | (at + FRAGMENT < data.length ? MORE : 0);
      this.#write({ type: DATA, flags, seq, size: data.length, payload: data.subarray(at, at + FRAGMENT) });
    }
  }

  /** @param {Frame} frame */
  #write(frame) {
    this.#socket?.write(encode(frame));
  }

  /** @param {CloseError} end */
  #finish(end) {
    this.#socket?.end();
    this.#socket = undefined;
    this.status = "closed";
    this.end = end;
    this.#events.note(`closed with code ${end.code} ${quote(end.message)}`);
    this.#events.close(end);
  }
}
