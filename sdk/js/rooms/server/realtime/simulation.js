import { CloseError } from "@trunkline/backend";
import { Refusal } from "../../shared/errors.js";
import { REFUSED } from "../../shared/protocol.js";
import { Reader, Writer } from "../../shared/realtime/bytes.js";
import { MAX_PACKET, readPacketHeader } from "../../shared/realtime/protocol.js";
import { callerOf, currentRun } from "../host/run.js";
import { isThenable } from "../host/timeout.js";
import { validate } from "../calls/validate.js";
import { Mirror } from "../state/mirror.js";
import { onlineSetOf } from "../views/events.js";
import { FrameStream } from "./frame-stream.js";
import { Inputs } from "./inputs.js";
import { PacketBudget } from "./packet-budget.js";
/** @import { Session } from "@trunkline/backend" */
/** @import { Host } from "../host/host.js" */
/** @import { Run } from "../host/run.js" */
/** @import { Input } from "../realtime-room.js" */
/** @import { QueuedInput } from "./inputs.js" */
/** @import { RealtimeSettings } from "./settings.js" */

/** One input of one user. `json` has all of that user's inputs for the tick. @typedef {{ name: string, input: Input<unknown>, json: string, session: Session }} Use */

/** A room reports at most one slow tick in this time. */
const OVERRUN_REPORT_MS = 10_000;

/** The game loop of one real-time room. Each step applies the inputs that are due, runs `tick`, and sends the views. */
export class Simulation {
  /** Counts the steps since the room was loaded. */
  tick = 0;
  #host;
  #mirror = new Mirror();
  /** @type {WeakMap<Session, { stream: FrameStream, budget: PacketBudget }>} */
  #clients = new WeakMap();
  /** The deltas that lead to the view that was encoded last, by their base. Users who share a view often share a base. */
  #deltas = { view: /** @type {unknown} */ (undefined), byBase: /** @type {Map<unknown, Uint8Array>} */ (new Map()) };
  #writer = new Writer();
  #overrunReportedAt = -Infinity;

  /** @param {Host} host @param {RealtimeSettings} settings */
  constructor(host, settings) {
    this.#host = host;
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
    try {
      await this.#applyAll(this.#usesOf(this.inputs.take(onlineSetOf(host.record.online))));
      const action = () => synchronous(object.tick?.(this.settings.tickEvery));
      if (object.tick) await host.runIfPresent({ name: "tick", action, engine: this.#mirror, isCheckpointed: true, lacksCaller: true });
    } finally {
      this.tick++;
      this.#deltas.byBase.clear();
      host.publisher.showTick();
      this.#checkDuration(performance.now() - start);
    }
  }

  /** @param {QueuedInput[]} due @returns {Use[]} */
  #usesOf(due) {
    const { inputs } = this.#host.instance, uses = [];
    for (const { names, json, session } of due) {
      for (const name of names) {
        const input = inputs.get(name);
        if (input) uses.push({ name, input, json, session });
      }
    }
    return uses;
  }

  /** Inputs share one comparison of the state. If one fails, those before it run again. @param {Use[]} uses @returns {Promise<void>} */
  async #applyAll(uses) {
    const host = this.#host, online = uses.filter(({ session }) => host.record.online.includes(session.user));
    if (!online.length) return;
    const [{ name, session }] = online;
    let passed = 0;
    const action = () => {
      const run = /** @type {Run} */ (currentRun());
      for (const use of online) {
        const result = use.name === name ? this.#run(use, run) : host.room.track(`${host.kind.name}.${use.name}`, () => this.#run(use, run));
        if (result instanceof Refusal) return result;
        passed++;
      }
    };

    try {
      const { refused } = await host.runIfPresent({ name, action, caller: callerOf(session), engine: this.#mirror, isCheckpointed: true });
      if (!refused || online.length === 1 || host.record.phase !== "present") return;
      for (const part of [online.slice(0, passed), online.slice(passed + 1)]) await this.#applyAll(part);
    } catch (error) {
      if (online.length === 1) return host.report(error);
      const suspect = passed < online.length ? passed : online.length >> 1; // an invalid state does not show who wrote it
      for (const part of [online.slice(0, suspect), [online[suspect]], online.slice(suspect + 1)]) await this.#applyAll(part);
    }
  }

  /** @param {Use} use @param {Run} run */
  #run({ name, input, json, session }, run) {
    if (run.isDeleting || run.kicks.some(({ user }) => user === session.user)) return undefined;
    run.actAs(callerOf(session));
    let value;
    try {
      value = input.schema && synchronous(validate(input.schema, JSON.parse(json)[name]));
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      return this.#host.context.warn(name, "invalid", `dropped an invalid value: ${error.message}`);
    }
    try {
      return synchronous(input.apply(value));
    } catch (error) {
      if (error instanceof Refusal) return error;
      throw error;
    }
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

/** @template T @param {T} result */
function synchronous(result) {
  if (!isThenable(result)) return result;
  Promise.resolve(result).catch(() => {});
  throw new TypeError("a real-time room's ticks, inputs and their schemas must be synchronous; start a task for slow work");
}
