// The servers of rooms.js. The arguments are the kind of server and, except for Colyseus, the node's tunnel address, the app's secret
// and the store's folder, or "" for a store in memory. Each server reports its port, and answers each later message with its Usage.

import { directoryBucket, serve } from "@trunkline/backend";
import { z } from "zod";
import { memoryBucket } from "../backend/testing/backend.js";
import { Publisher } from "../rooms/server/views/publisher.js";
import { Room, call, handlersOf } from "../rooms/server/rooms.js";
import { UNITS, VIEWERS, importPeer } from "./rooms-shared.js";
/** @import { Handlers } from "@trunkline/backend" */

/** Processor time in microseconds: of the process, and of the worlds' own code, without the SDK's. @typedef {{ total: number, own: number }} Usage */

const [kind, nodes, secret, folder] = process.argv.slice(2);
const addition = z.object({ by: z.number() });

let ownMicros = 0;

function totalMicros() {
  const { user, system } = process.cpuUsage();
  return user + system;
}

/**
 * Runs a function, returns its result, and adds its processor time to that of the worlds' own code. The function may await only promises
 * that need no I/O.
 * @template T @param {() => T} work
 */
function asOwn(work) {
  const start = totalMicros(), end = () => ownMicros += totalMicros() - start, result = work();
  if (result instanceof Promise) result.then(end, end);
  else end();
  return result;
}

/** @param {Handlers} handlers @returns {Handlers} */
const metered = (handlers) => ({
  ...handlers,
  message: (room, session, data) => asOwn(() => handlers.message?.(room, session, data)),
  save: (room) => asOwn(() => handlers.save?.(room)),
});

/** Returns a new world of UNITS units, which takes about 100 KB as JSON. All viewers can see the units with odd IDs. */
function newWorld() {
  const newUnit = (/** @type {number} */ id) => ({
    id, owner: VIEWERS[(id >> 1) % VIEWERS.length], x: 100, y: 100, health: 100, isVisible: id % 2 === 1, orders: "hold the bridge",
  });
  return { units: Array.from({ length: UNITS }, (_, id) => newUnit(id)) };
}

class Counter extends Room {
  state = { count: 0 };
  view() { return this.state; }
  add = call(addition, ({ by }) => this.state.count += by);
}

class World extends Room {
  state = newWorld();
  view() { return { user: this.user, units: this.state.units }; } // a view without the user would be computed only once
  move = call(z.number(), (id) => void this.state.units[id].x++);
}

class FilteredWorld extends World {
  view() {
    const { user } = this;
    return { user, units: this.state.units.filter((unit) => unit.isVisible || unit.owner === user) };
  }
}

/**
 * The plain handlers of a counter and a world, which apply a call and reply once it is committed. Unlike typed rooms, they validate
 * nothing, and keep no reply for a client that has missed it.
 * @type {Record<string, Handlers>}
 */
const plainKinds = {
  counter: {
    load: (room) => room.data = { count: 0 },
    message(room, session, data) {
      const { n, input } = JSON.parse(String(data)), value = room.data.count += input.by;
      void room.committed().then((isStored) => isStored && session.send(JSON.stringify({ n, value })));
    },
    save: (room) => JSON.stringify(room.data),
  },
  world: {
    load: (room) => room.data = newWorld(),
    message(room, session, data) {
      const { n, input: id } = JSON.parse(String(data)), x = ++room.data.units[id].x;
      void room.committed().then((isStored) => isStored && asOwn(() => {
        room.broadcast(JSON.stringify({ id, x }), { except: session });
        session.send(JSON.stringify({ n, id, x }));
      }));
    },
    save: (room) => JSON.stringify(room.data),
  },
};

/** @param {Handlers} handlers */
async function startBackend(handlers) {
  const store = folder ? directoryBucket(folder) : memoryBucket();
  await serve({ nodes, secret, plain: true, store, log: { ...console, info() {} } }, handlers).ready;
  return 0;
}

function startTyped() {
  const { flush } = Publisher.prototype; // it computes and sends the patches after the commit, outside of any handler
  Publisher.prototype.flush = function () {
    asOwn(() => flush.call(this));
  };
  const { counter, world, filtered } = handlersOf({ counter: Counter, world: World, filtered: FilteredWorld }).kinds;
  return startBackend({ kinds: { counter, world: metered(world), filtered: metered(filtered) } });
}

async function startColyseus() {
  const colyseus = await importPeer("@colyseus/core");
  const { schema, t } = await importPeer("@colyseus/schema");
  const { WebSocketTransport } = await importPeer("@colyseus/ws-transport");
  const State = schema({ count: t.float64() }, "State");

  class CounterRoom extends colyseus.Room {
    state = new State({ count: 0 });
    messages = { add: colyseus.validate(addition, (/** @type {unknown} */ _, /** @type {{ by: number }} */ { by }) => this.state.count += by) };
  }
  const transport = new WebSocketTransport();
  await colyseus.defineServer({ transport, rooms: { counter: colyseus.defineRoom(CounterRoom) }, greet: false }).listen(0, "127.0.0.1");
  return transport.server.address().port;
}

/** @type {Record<string, () => Promise<number>>} */
const starters = {
  typed: startTyped,
  plain: () => startBackend({ kinds: { counter: plainKinds.counter, world: metered(plainKinds.world) } }),
  colyseus: startColyseus,
};

process.on("disconnect", () => process.exit());
process.on("message", () => process.send?.({ total: totalMicros(), own: ownMicros }));
process.send?.(await starters[kind]());
