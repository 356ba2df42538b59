// The clients of the benchmark rooms.js. Each exported function joins a room of one kind of server, and returns a Client that calls it.

import { createHash } from "node:crypto";
import { issueToken } from "@trunkline/backend";
import { connect as connectSession } from "@trunkline/client";
import { connect as connectGame } from "../rooms/page/client.js";
import { importPeer } from "./rooms-shared.js";

/** @typedef {{ url: string, secret: string }} Address */
/**
 * @typedef {object} Client
 * @property {(name: string, input: unknown) => Promise<unknown>} call
 * @property {(unit: number) => number | undefined} [xOf] where the client sees a unit of a world
 * @property {{ bytes: number }} [received] the size of all its WebSocket messages so far
 */

const { WebSocket } = await importPeer("ws");

/**
 * Returns the options with which a user connects, and a counter of the bytes that the user's WebSocket receives.
 * @param {Address} address @param {string} user
 */
function accessOf({ url, secret }, user) {
  const received = { bytes: 0 };
  class CountingWebSocket extends WebSocket {
    /** @param {unknown[]} args */
    constructor(...args) {
      super(...args);
      this.on("message", (/** @type {ArrayBuffer} */ data) => received.bytes += data.byteLength);
    }
  }
  const app = createHash("sha256").update(secret).digest("hex");
  return { received, options: { nodes: url, app, token: issueToken(secret, { user }), WebSocket: CountingWebSocket } };
}

/** @param {Address} address @param {string} kind @param {string} user @returns {Promise<Client>} */
export async function joinTyped(address, kind, user) {
  const { received, options } = accessOf(address, user);
  const game = /** @type {any} */ (await connectGame(options)), room = game[kind]();
  await room.joined;
  return {
    received,
    call: (name, input) => room[name](input),
    xOf: (unit) => room.state.units.find((/** @type {{ id: number }} */ { id }) => id === unit).x,
  };
}

/** @param {Address} address @param {string} kind @param {string} user @returns {Promise<Client>} */
export async function joinPlain(address, kind, user) {
  const { received, options } = accessOf(address, user), session = connectSession({ ...options, room: kind });
  /** @type {Map<number, (value: unknown) => void>} */
  const waiting = new Map();
  /** @type {number[]} */
  const positions = [];
  let lastNumber = 0;

  session.on("message", (message) => {
    const { n, value, id, x } = JSON.parse(String(message));
    if (id !== undefined) positions[id] = x;
    waiting.get(n)?.(value);
    waiting.delete(n);
  });
  await session.ready;
  return {
    received,
    call: (_, input) => new Promise((resolve) => {
      lastNumber++;
      waiting.set(lastNumber, resolve);
      session.send(JSON.stringify({ n: lastNumber, input }));
    }),
    xOf: (unit) => positions[unit],
  };
}

/** @param {Address} address @param {string} kind @returns {Promise<Client>} */
export async function joinColyseus({ url }, kind) {
  const { Client } = await importPeer("@colyseus/sdk");
  const room = await new Client(url).joinOrCreate(kind);
  return { call: (name, input) => room.request(name, input) };
}
