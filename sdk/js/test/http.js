// Sends HTTP requests to a router that has no node.

import { CLOSE, DATA, OPEN } from "../codec.js";
import { until } from "./node.js";
import { startRouter } from "./router.js";

export const OWN_HOST = 1, ANONYMOUS = 2, SERVER = 4, REPEATED = 8, WAKE = 32;

/** Returns a value with its length prefix. */
function field(value = "") {
  const bytes = Buffer.from(value);
  return Buffer.concat([Uint8Array.of(bytes.length >> 8, bytes.length), bytes]);
}

/** Returns the result of `startRouter`, with the logged errors, and with `send`, which starts a request to room 2. */
export function startRequests(handlers, store, limits) {
  const started = startRouter(handlers, store, limits), { frames, receive, router } = started, errors = [];
  router.log.error = (_, error) => errors.push(error);
  let lastChannel = 100;

  function send(method, target, { headers = [], body = "", flags = 0, user = "ann", transport = "http", frame } = {}) {
    const channel = ++lastChannel, head = [Buffer.of(flags), field(method), field(target), field(headers.map((line) => `${line}\r\n`).join(""))];
    const join = [...["", "Ann", "", "127.0.0.1", transport].map(field), Buffer.alloc(4), field(), field(), field(Buffer.concat(head))];
    receive({ type: OPEN, channel, seq: 1, user: Buffer.from(flags & ANONYMOUS ? "" : user), payload: Buffer.concat(join), ...frame });
    if (transport === "http") receive({ type: DATA, channel, seq: 1, payload: Buffer.from(body) });
    const own = (type) => frames.filter((each) => each.channel === channel && each.type === type);
    const response = {
      channel,
      messages: () => own(DATA),
      cancel: () => receive({ type: CLOSE, channel, code: 1001 }),
      /** What has arrived so far. */
      get now() {
        const bytes = Buffer.concat(own(DATA).map((each) => each.payload)), code = own(CLOSE)[0]?.code;
        if (!bytes.length) return { code };
        const end = 5 + bytes.readUInt16BE(3), lines = bytes.toString("latin1", 5, end).split("\r\n").slice(0, -1);
        return { code, whole: bytes[0] === 1, status: bytes.readUInt16BE(1), headers: lines, body: String(bytes.subarray(end)) };
      },
      begun: () => until(() => own(DATA).length).then(() => response.now),
      ended: () => until(() => own(CLOSE).length).then(() => response.now),
    };
    return response;
  }
  return { ...started, errors, send, ask: (...request) => send(...request).ended() };
}
