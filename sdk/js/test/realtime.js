// Runs a real-time room and its clients in fake time, over a simulated network, without a node or a store.

import { until } from "./clock.js";
import { gameOf } from "../rooms/page/game.js";
import { RealtimeConnection } from "../rooms/page/realtime/connection.js";
import { handlersOf } from "../rooms/server/rooms.js";
import { seeded } from "./typed.js";

export async function pass(ms) {
  let hasPassed = false;
  setTimeout(() => hasPassed = true, ms);
  await until(() => hasPassed);
}

/** `delay` is one way. `loss` and `jitter` affect only unreliable messages, which jitter can reorder. A test may change all three. */
export class World {
  errors = [];
  warnings = [];
  sessions = [];
  hurriedCommits = 0;
  commitTime = 0;
  #queue = Promise.resolve();
  #Class;
  #timer;

  constructor(t, Class, { delay = 20, loss = 0, jitter = 0, seed = 0 } = {}) {
    Object.assign(this, { delay, loss, jitter, random: seeded(seed) });
    this.#Class = Class;
    this.#load();
    t.after(() => clearInterval(this.#timer));
  }

  get state() {
    return this.room.data.host.record.state;
  }

  save() {
    return Buffer.from(this.handlers.save(this.room));
  }

  /** Stops the backend, and loads the room on another after a pause. */
  async replaceBackend(saved, pause) {
    clearInterval(this.#timer);
    this.room = undefined;
    await pass(pause);
    this.#load(saved);
    for (const session of this.sessions) {
      void this.#run(() => this.handlers.join(this.room, session));
      setTimeout(() => session.listener.sync(), this.delay);
    }
  }

  /** Returns a user's handle, once it has a view. `transports` has the transport of each session that the client opens. */
  async join(user, transports = ["websocket"]) {
    const open = (listener) => this.#open(user, listener, transports.shift());
    const handle = gameOf({ user, dial: () => (link) => new RealtimeConnection(link, open, { mayUpgrade: transports.length > 1 }) }).test();
    await until(() => handle.status === "connected");
    return handle;
  }

  #load(saved) {
    const log = { warn: (line) => this.warnings.push(line) };
    this.handlers = handlersOf({ test: this.#Class }, { log }).kinds.test;
    this.room = {
      name: "test", saved, alarm: null, sessions: this.sessions, signal: new AbortController().signal, checkPosts() {}, storeWhen() {}, skipCommitWhen() {},
      track: (_, action) => action(), do: (action) => this.#run(action), committed: () => this.#commit(),
      every: (ms, action) => this.#timer = setInterval(() => this.#run(() => action(ms)), ms),
    };
    this.handlers.load(this.room);
  }

  async #commit() {
    this.hurriedCommits++;
    if (this.commitTime) await new Promise((resolve) => setTimeout(resolve, this.commitTime));
    return true;
  }

  #run(action, onError = (error) => this.errors.push(error)) {
    return this.#queue = this.#queue.then(() => this.room && action()).catch(onError);
  }

  #transmit(data, how, deliver) {
    const bytes = Buffer.from(data);
    if (!how?.unreliable) setTimeout(() => deliver(bytes), this.delay);
    else if (this.random() >= this.loss) setTimeout(() => deliver(bytes), this.delay + this.jitter * this.random());
  }

  #open(user, listener, transport) {
    const session = { user, name: user, info: {}, connected: true, markAcknowledged() {}, listener, sent: [], received: [] };
    const end = async () => {
      if (!this.sessions.includes(session)) return;
      this.sessions.splice(this.sessions.indexOf(session), 1);
      await this.#run(() => this.handlers.leave(this.room, session));
    };
    const refuse = (error) => error.code ? void (listener.end(error.code, error.message), end()) : this.errors.push(error);

    session.close = (code, reason) => this.#transmit("", undefined, () => refuse({ code, message: reason }));
    session.send = (data, how) => {
      session.sent.push({ size: Buffer.byteLength(data), isReliable: !how?.unreliable });
      this.#transmit(data, how, (bytes) => session.isDeaf || setTimeout(() => listener.receive(bytes), session.lag ?? 0));
    };
    session.client = {
      transport, status: "connecting", buffered: 0, close: end,
      send: (data, how) => transport && this.#transmit(data, how, (bytes) => {
        session.received.push(bytes);
        void this.#run(() => this.sessions.includes(session) && this.handlers.message(this.room, session, bytes), refuse);
      }),
    };
    if (!transport) return session.client; // the network blocks it

    this.sessions.push(session);
    void this.#run(() => this.handlers.join(this.room, session), refuse);
    setTimeout(() => {
      session.client.status = "connected";
      listener.noteConnection(true);
    }, 2 * this.delay);
    return session.client;
  }
}

/** Calls a smoothed room's function at 60 Hz for a while, and returns the views that it has drawn. */
export async function render(frame, ms, inputs = () => undefined) {
  const drawn = [], timer = setInterval(() => drawn.push(frame(performance.now(), inputs())), 16);
  await pass(ms);
  clearInterval(timer);
  return drawn;
}
