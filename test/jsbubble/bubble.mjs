// Puts the process on the clock and the network of a Go test. process.go describes the turns and their events.

import { advance, idle, nextDue, reset } from "./clock.mjs";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { Duplex } from "node:stream";
import { Dialer } from "../../sdk/js/backend/network/dial.js";

/** @typedef {{ Type: string, ID?: number, Text?: string, Data?: string, Message?: unknown }} TurnEvent */

/** What this turn has done. @type {TurnEvent[]} */
const events = [];
/** The connections of this bubble. @type {Map<number | undefined, Socket>} */
const sockets = new Map();
let lastID = 0;

class Socket extends Duplex {
  #id = ++lastID;
  #isOpen = false;

  /** @param {string} address @param {AbortSignal} signal */
  constructor(address, signal) {
    super({ signal, allowHalfOpen: false });
    this.on("error", () => {});
    sockets.set(this.#id, this);
    events.push({ Type: "dial", ID: this.#id, Text: address });
  }

  /** @param {TurnEvent} event */
  handle({ Type, Text, Data = "" }) {
    if (Type === "open") this.#open();
    else if (Type === "data") this.push(Buffer.from(Data, "base64"));
    else if (this.#isOpen) this.push(null);
    else this.destroy(new Error(Text));
  }

  #open() {
    this.#isOpen = true;
    if (this.destroyed) this.#close();
    else this.emit("connect");
  }

  #close() {
    events.push({ Type: "close", ID: this.#id });
  }

  _read() {}

  /** @param {Buffer} chunk @param {string} _ @param {() => void} done */
  _write(chunk, _, done) {
    events.push({ Type: "data", ID: this.#id, Data: chunk.toString("base64") });
    done();
  }

  /** @param {() => void} done */
  _final(done) {
    this.#close();
    done();
  }

  /** @param {Error | null} error @param {(error: Error | null) => void} done */
  _destroy(error, done) {
    this.#close();
    done(error);
  }
}

Dialer.prototype.dial = async (origin, at, signal) => {
  const remote = at ?? origin.address, socket = new Socket(remote, signal);
  await once(socket, "connect");
  return { socket, remote };
};

/** Passes a message to the Go test, as JSON. @param {unknown} Message */
export function send(Message) {
  events.push({ Type: "message", Message });
}

/** Takes turns until the Go test ends. @param {(message: any) => void} receive gets the test's messages */
export async function run(receive) {
  for await (const line of createInterface(process.stdin)) {
    /** @type {{ Time: number, Grain?: number, Events: TurnEvent[] | null }} */
    const { Time, Grain, Events } = JSON.parse(line);
    if (Grain) {
      reset(Time, Grain);
      sockets.clear();
    }

    await advance(Time);
    for (const event of Events ?? []) {
      if (event.Type === "message") receive(event.Message);
      else sockets.get(event.ID)?.handle(event);
    }
    await idle();
    process.stdout.write(`${JSON.stringify({ Time: nextDue(), Events: events.splice(0) })}\n`);
  }
}
