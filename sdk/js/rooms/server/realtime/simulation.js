import { CloseError } from "@trunkline/backend";
import { REFUSED } from "../../shared/protocol.js";
import { Reader, Writer } from "../../shared/realtime/bytes.js";
import { MAX_PACKET, readPacketHeader } from "../../shared/realtime/protocol.js";
import { Mirror } from "../state/mirror.js";
import { Originals } from "../state/originals.js";
import { onlineSetOf } from "../views/events.js";
import { FrameStream } from "./frame-stream.js";
import { History } from "./history.js";
import { InputRunner, synchronous } from "./input-runner.js";
import { Inputs } from "./inputs.js";
import { PacketBudget } from "./packet-budget.js";
/** @import { Session } from "@trunkline/backend" */
/** @import { Host } from "../host/host.js" */
/** @import { RealtimeSettings } from "./settings.js" */

/** A room reports at most one slow tick in this time. */
const OVERRUN_REPORT_MS = 10_000;

/** The game loop of one real-time room. Each step applies the inputs that are due, runs `tick`, and sends the views. */
export class Simulation {
  /** Counts the steps since the room was loaded. */
  tick = 0;
  #host;
  #mirror = new Mirror();
  #history;
  #runner;
  /** @type {WeakMap<Session, { stream: FrameStream, budget: PacketBudget }>} */
  #clients = new WeakMap();
  /** The deltas that lead to the view that was encoded last, by their base. Users who share a view often share a base. */
  #deltas = { view: /** @type {unknown} */ (undefined), byBase: /** @type {Map<unknown, Uint8Array>} */ (new Map()) };
  #writer = new Writer();
  #overrunReportedAt = -Infinity;

  /** @param {Host} host @param {RealtimeSettings} settings */
  constructor(host, settings) {
    this.#host = host;
    this.#history = settings.lagCompensation && new History(settings.lagCompensation, settings.tickEvery);
    this.#runner = new InputRunner(host, this.#mirror, this.#history);
    host.context.originals = new Originals(host.instance.firstState);
    this.settings = settings;
    this.inputs = new Inputs(settings, host.record.appliedInputs ?? []);
  }

  /** Starts a new stream after a sync, and names the client's previous session if that is another. @param {Session} session @param {number} id @param {string} page */
  subscribe(session, id, page) {
    const queue = this.inputs.attach(session, page, this.#host.room.sessions), replaced = queue.session === session ? undefined : queue.session;
    queue.session = session;
    const stream = new FrameStream(this, id, queue), budget = this.#clients.get(session)?.budget ?? new PacketBudget(this.tick, this.settings.tickEvery);
    this.#clients.set(session, { stream, budget });
    return { stream, replaced };
  }

  /** Takes a client's acknowledgement and inputs. It throws a CloseError if no client of ours would send the packet. @param {Session} session @param {Buffer} data */
  receive(session, data) {
    const client = this.#clients.get(session);
    if (!client) return; // it was meant for the room's previous backend
    if (!client.budget.take(this.tick)) throw new CloseError(REFUSED, "too-many-inputs");
    try {
      if (data.length > MAX_PACKET) throw new RangeError();
      const { stream } = client, reader = new Reader(data), header = readPacketHeader(reader);
      if (header.stream !== stream.id) return;
      stream.acknowledge(header.frame);
      stream.queue.receive(header, reader, session);
    } catch {
      throw new CloseError(REFUSED, "invalid-message");
    }
  }

  /** @param {unknown} base @param {unknown} view */
  deltaOf(base, view) {
    const deltas = this.#deltas, writer = this.#writer;
    if (deltas.view !== view) {
      deltas.view = view;
      deltas.byBase.clear();
    }
    let delta = deltas.byBase.get(base);
    if (delta) return delta;
    writer.length = 0;
    this.settings.codec.encode(writer, base, view);
    deltas.byBase.set(base, delta = writer.bytes.slice());
    return delta;
  }

  /** Throws the exception of `tick`, and reports those of inputs. */
  async step() {
    const host = this.#host, { object } = host.instance, start = performance.now();
    if (!this.tick && object.tick && !host.isCopy) host.room.wakeAfterCrash(); // its players may leave on seeing a result that is not committed yet
    this.#history?.add(this.tick, host.record.state);
    try {
      await this.#runner.apply(this.inputs.take(onlineSetOf(host.record.online)));
      const action = () => synchronous(object.tick?.(this.settings.tickEvery), this.#mirror);
      if (object.tick) await host.runIfPresent({ name: "tick", action, engine: this.#mirror, isCheckpointed: true, lacksCaller: true });
      this.#checkOriginals();
    } finally {
      this.tick++;
      this.#deltas.byBase.clear();
      host.publisher.showTick();
      this.#checkDuration(performance.now() - start);
    }
  }

  /** Reports the room's first lost write. */
  #checkOriginals() {
    const host = this.#host, path = host.context.originals?.findLostWrite(host.record.state);
    if (!path) return;
    host.context.originals = undefined;
    host.report(new TypeError(`a write to ${path} was lost, because it went to an object that the constructor, join or a call has added, and the ` +
      "state has only a copy; take entities from this.state in tick, and create their bodies there, or add copy(value) of an object of your own"),
    `${host.kind.name}.tick`);
  }

  /** @param {number} duration */
  #checkDuration(duration) {
    const { kind, room, settings, isCopy } = this.#host, { tickEvery } = this.settings, now = performance.now();
    if (duration <= tickEvery || isCopy || now - this.#overrunReportedAt < OVERRUN_REPORT_MS) return;
    this.#overrunReportedAt = now;
    const text = `took ${Math.ceil(duration)} ms with its inputs and views, which exceeds its interval of ${Math.round(tickEvery)} ms`;
    settings.reporter.note({ room: room.name, function: `${kind.name}.tick`, user: undefined }, text);
  }
}
