import { catchRejections } from "../room/rejections.js";
import { Reply } from "./reply.js";
/** @import { Exchange } from "./exchange.js" */
/** @import { Caller } from "./requests.js" */
/** @import { RoomState } from "../room/room.js" */

/** @typedef {(request: Request, caller: Caller) => Response | Promise<Response>} Responder */

/** Implements the `whileWaiting` option of `room.fetch`: it answers servers' GET requests ahead of the room's queue. */
export class Bypass {
  #room;
  #take;
  /** The queued requests that qualify, with the room name that each has used. @type {Map<Exchange, { caller: Caller, name: string }>} */
  #queued = new Map();
  /** One for each open fetch with the option. @type {Responder[]} */
  #responders = [];

  /** @param {RoomState} room @param {(exchange: Exchange) => boolean} take removes a request from the queue, if it may begin */
  constructor(room, take) {
    this.#room = room;
    this.#take = take;
  }

  /** @param {Exchange} exchange @param {Caller} caller @param {string} name */
  add(exchange, caller, name) {
    const { server, post, method } = exchange.head;
    if (server && !post && method === "GET") this.#queued.set(exchange, { caller, name });
  }

  /** @param {Exchange} exchange */
  remove(exchange) {
    this.#queued.delete(exchange);
  }

  /** Passes requests to `responder` until the returned function is called. @param {Responder} responder */
  open(responder) {
    this.#responders.push(responder);
    this.advance();
    return () => void this.#responders.splice(this.#responders.indexOf(responder), 1);
  }

  advance() {
    if (this.#responders.length && this.#queued.size) void this.#room.awaitLease().then(() => this.#answerAll());
  }

  #answerAll() {
    const [responder] = this.#responders;
    if (!responder) return;
    for (const [exchange, { caller, name }] of this.#queued) {
      if (this.#room.paused) return this.advance();
      if (!exchange.body || this.#room.naming.conflicts(name)) continue;
      const isTaken = this.#take(exchange);
      if (isTaken) void this.#answer(exchange, caller, responder);
    }
  }

  /** @param {Exchange} exchange @param {Caller} caller @param {Responder} responder */
  async #answer(exchange, caller, responder) {
    const { head } = exchange, { failures } = this.#room;
    try {
      const request = head.toRequest(exchange.takeBody(), exchange.signal);
      exchange.request = request;
      const response = await catchRejections((error) => failures.log("whileWaiting", error), () => responder(request, caller));
      exchange.prepare(await Reply.from(response, head.method, (location) => head.locationInRoom(location)));
    } catch (error) {
      failures.log("whileWaiting", error);
      exchange.prepare(Reply.text(500, "whileWaiting threw; see the backend's log"));
    }
    exchange.send();
  }
}
