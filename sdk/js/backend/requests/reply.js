import { setImmediate as nextTurn } from "node:timers/promises";
import { checkMessage } from "../checks.js";
import { wasDecoded } from "./codings.js";
import { encodeHeaders } from "./heads.js";

/** The most bytes and chunks of a response's body that are read ahead, so that the body can leave in one message with its head. */
const MAX_WHOLE = 64 << 10, MAX_WHOLE_CHUNKS = 256;
const HOP_BY_HOP = ["connection", "keep-alive", "proxy-connection", "te", "trailer", "transfer-encoding", "upgrade"];

const ignore = () => {};

/** The responses that were passed to `room.skipCommitFor`. @type {WeakSet<Response>} */
export const commitlessResponses = new WeakSet();

/** A response on its way to a node: the head, the part of the body that was ready at once, and a stream with the rest. */
export class Reply {
  /** Whether the body is the event stream of a GET, which is not expected to end. */
  endless = false;
  /** Whether the SDK itself refuses the request, for a temporary reason. */
  temporary = false;
  /** Whether the response hurries a commit, and waits for it. */
  needsCommit = true;
  /** The reader of the rest of the body, or undefined if `body` is the whole body. @type {ReadableStreamDefaultReader | undefined} */
  #reader;
  /** The read that `#readAhead` has left pending, which `read` returns first. @type {Promise<Uint8Array | undefined> | undefined} */
  #next;

  /** @param {number} status @param {Buffer} headers encoded lines @param {Buffer} body */
  constructor(status, headers = Buffer.alloc(0), body = Buffer.alloc(0)) {
    this.status = status;
    this.headers = headers;
    this.body = body;
  }

  /**
   * Returns a plain-text response with the given status and further headers, for answers that the SDK gives itself.
   * @param {number} status @param {string} text @param {[string, string][]} headers
   */
  static text(status, text, ...headers) {
    return new Reply(status, encodeHeaders([["content-type", "text/plain; charset=utf-8"], ...headers]), Buffer.from(`${text}\n`));
  }

  /**
   * Returns a plain-text response with status 503, marked as a temporary refusal by the SDK itself.
   * @param {string} text @param {[string, string][]} headers
   */
  static tryLater(text, ...headers) {
    const reply = Reply.text(503, text, ...headers);
    reply.temporary = true;
    return reply;
  }

  /**
   * Converts a handler's Response into a Reply, or throws if it is not usable. It reads as much of the body as is ready within one turn of
   * the event loop, up to about MAX_WHOLE, and discards the body for a HEAD. It translates Location, and drops hop-by-hop headers and a
   * length or coding that no longer applies.
   * @param {Response} response may come from another implementation of the class @param {string} method
   * @param {(location: string) => string} [locate] translates the header Location
   */
  static async from(response, method, locate = String) {
    if (!response?.headers?.get || !(response.status >= 200 && response.status <= 999)) {
      throw new TypeError("the handler request must return a Response, such as Response.json(value) or new Response(null, { status: 204 })");
    }
    if (response.bodyUsed || response.body?.locked) throw new TypeError("the response's body was already read: create a Response for each request");

    const reply = new Reply(response.status), omitted = [...HOP_BY_HOP];
    reply.endless = method === "GET" && /^(text\/event-stream|multipart\/x-mixed-replace)/i.test(response.headers.get("content-type") ?? "");
    reply.needsCommit = !commitlessResponses.has(response);
    reply.#reader = response.body?.getReader();
    if (method === "HEAD") reply.cancel();
    else if (reply.#reader) await reply.#readAhead();

    if (wasDecoded(response)) omitted.push("content-encoding", "content-length");
    else if (reply.whole && method !== "HEAD") omitted.push("content-length"); // the node sets the length itself
    try {
      const kept = [...response.headers].filter(([name]) => !omitted.includes(name));
      reply.headers = encodeHeaders(kept.map(([name, value]) => [name, name === "location" ? locate(value) : value]));
    } catch (error) {
      reply.cancel();
      throw error;
    }
    return reply;
  }

  get whole() {
    return !this.#reader;
  }

  /** Returns the next chunk after `body`, or undefined at the end. @returns {Promise<Uint8Array | undefined>} */
  async read() {
    const next = this.#next;
    this.#next = undefined;
    if (next) return next;
    const { done, value } = await this.#reader?.read() ?? { done: true };
    return done ? undefined : checkMessage(value, Infinity, "a chunk of the response's body");
  }

  /** Cancels the stream with the rest of the response's body, and drops its reader. */
  cancel() {
    this.#reader?.cancel().catch(ignore);
    this.#reader = undefined;
  }

  async #readAhead() {
    const chunks = [], late = nextTurn(null);
    for (let size = 0; size <= MAX_WHOLE && chunks.length < MAX_WHOLE_CHUNKS;) {
      const next = this.read(), chunk = await Promise.race([next, late]).catch(() => null); // the next `read` reports an error
      if (chunk === null) this.#next = next;
      if (chunk === undefined) this.#reader = undefined;
      if (!chunk) break;
      chunks.push(chunk);
      size += chunk.length;
    }
    this.body = Buffer.concat(chunks);
  }
}
