import { CloseError } from "@trunkline/backend";
import { MAX_SEATED_KIND, matchmakerOf } from "../shared/matching.js";
import { REFUSED, nameOf } from "../shared/protocol.js";
import { PACKET } from "../shared/realtime/protocol.js";
import { recordConstantsOnce } from "./state/constants.js";
import { recordBuiltins } from "./state/prototype-pollution.js";
import { checkDryRunOption } from "./host/dry-run.js";
import { Host, isCopy } from "./host/host.js";
import { isInspection } from "./host/inspector.js";
import { kindsOf, versionsOf } from "./host/kind.js";
import { matchmakerHandlers } from "./matching/matchmaker.js";
import { RecentErrors } from "./host/recent-errors.js";
import { Reporter } from "./host/reporter.js";
import { whileLoading } from "./host/run.js";
import { checkFunctionTimeout } from "./host/timeout.js";
import { isServerCall } from "./calls/server-calls.js";
import { limitTabs } from "./realtime/tab-limit.js";
import { recordingRooms } from "./replay/archive.js";
import { isSpectating } from "./spectating/audience.js";
import { TaskIsolation } from "./tasks/isolation.js";
/** @import { Kind } from "./host/kind.js" */
/** @import { Caller, Handlers, Options, Room } from "@trunkline/backend" */
/** @import { RoomClass } from "../shared/types.js" */
/** @import { Settings } from "./host/host.js" */
/** @import { ErrorContext } from "./host/reporter.js" */

/** A game's kinds of rooms by their names. Each is a class that extends `Room`, or has plain handlers. @typedef {Record<string, RoomClass | Handlers>} Rooms */
/** The `room.data` of a typed room. @typedef {{ host: Host }} Loaded */

/**
 * The options that typed rooms add to those of @trunkline/backend.
 * @typedef {object} TypedOptions
 * @property {number} [functionTimeout] the milliseconds after which an async function fails, and changes nothing. A function that blocks the
 *   event loop for that long, and for at least 5 seconds, ends the process instead. It is 15,000 by default, Infinity turns it off, and it does not apply under a debugger
 * @property {(error: unknown, context: ErrorContext) => unknown} [onError] receives each exception of a typed room, for an error tracker. It is
 *   not awaited, and does not receive refusals
 * @property {readonly ("join" | "tick")[]} [dryRun] the functions that a rollout also runs on its copy of a room, besides the constructor,
 *   `migrate` and `view`. List those that have no outside effects, or that skip them if `isDryRun()` is true
 * @property {boolean} [inspect] lets operators and holders of the app's secret read and edit rooms with `trunkline rooms` and the console
 */

/** The default of the option `rejoinWait`, as in @trunkline/backend. */
const REJOIN_WAIT_MS = 10_000;
/** From this size on, a room without incremental commits gets a hint. */
const LARGE_ROOM = 64 << 10;

/**
 * Turns a game's classes into handlers for `serve` of @trunkline/backend, which then requires the `store` option. Use it to handle
 * signals yourself.
 * @param {Rooms} rooms
 * @param {Pick<Options, "rejoinWait" | "releaseAfter" | "maxMessage" | "log"> & TypedOptions} [options] pass the same `rejoinWait`, `releaseAfter`,
 *   `maxMessage`, `functionTimeout` and `log` as to `serve`
 * @returns {{ kinds: Record<string, Handlers> }}
 */
export function handlersOf(rooms, options = {}) {
  const { rejoinWait = REJOIN_WAIT_MS, releaseAfter = Infinity, log = console, functionTimeout, onError, dryRun = [], inspect = false } = options;
  if (typeof inspect !== "boolean") throw new TypeError('invalid inspect: pass true or false, such as process.env.INSPECT === "1"');
  checkFunctionTimeout(functionTimeout);
  if (onError !== undefined && typeof onError !== "function") throw new TypeError("invalid onError: pass a function (error, context) => …");
  checkDryRunOption(dryRun);
  if (releaseAfter <= rejoinWait) throw new RangeError(`releaseAfter must exceed the rejoinWait of ${rejoinWait} ms, or users who leave during a crash stay online`);
  if (typeof rooms !== "object" || !rooms) throw new TypeError("missing rooms: pass an object with a class for each kind, such as { lobby: Lobby }");

  recordBuiltins();
  // The calling module may define constants further down. This must still precede the backend's store check, whose timeouts it would use up.
  queueMicrotask(() => recordConstantsOnce(log));
  const reporter = new Reporter(log, onError, inspect ? new RecentErrors() : undefined);
  const isolation = new TaskIsolation();
  const kinds = kindsOf({ ...rooms, ...recordingRooms }); // even if no class records, so that earlier recordings expire
  const versions = versionsOf(kinds);
  const settings = { rejoinWait, functionTimeout, dryRun: [...dryRun], inspect, reporter, isolation, log, maxMessage: options.maxMessage, versions };
  const typed = kinds.map((kind) => [kind.name, handlersOfKind(kind, settings)]);
  const matchmakers = kinds.filter(({ isMatched }) => isMatched).map((kind) => [matchmakerNameOf(kind, rooms), matchmakerHandlers(kind)]);
  return { kinds: { ...rooms, ...Object.fromEntries([...typed, ...matchmakers]) } };
}

/** @param {Kind} kind @param {Rooms} rooms */
function matchmakerNameOf({ name }, rooms) {
  const own = matchmakerOf(name);
  if (name.length > MAX_SEATED_KIND) throw new RangeError(`the name of the kind ${name} is too long for quick match; use up to ${MAX_SEATED_KIND} characters`);
  if (Object.hasOwn(rooms, own)) throw new TypeError(`quick match for ${name} needs the kind ${own}; rename yours`);
  return own;
}

/** Returns the options that are left for @trunkline/backend. @template {TypedOptions} Given @param {Given} options @returns {Omit<Given, keyof TypedOptions>} */
export function withoutTypedOptions({ functionTimeout, onError, dryRun, inspect, ...others }) { // eslint-disable-line no-unused-vars
  return others;
}

/** @param {Kind} kind @param {Settings} settings @returns {Handlers<Loaded>} */
function handlersOfKind(kind, settings) {
  return {
    create() {
      throw new CloseError(REFUSED, `a typed room has a name; join "${kind.name}:ID"`);
    },
    load(room) {
      try {
        whileLoading(isCopy(room), () => load(kind, room, settings));
      } catch (error) {
        void room.data?.host.unload(); // `release` follows only a successful load
        throw error;
      }
    },
    release: ({ data }) => void data.host.unload(),
    dryRun: ({ data }) => data.host.dryRun?.run(settings.dryRun.includes("join")),
    save: ({ data }) => save(data.host),
    async join({ data }, session) {
      await (data.host.seating ?? data.host.presence).join(session);
      if (kind.realtime) limitTabs(data.host.room, data.host.publisher, session);
    },
    leave: ({ data }, session) => data.host.presence.leave(session).finally(() => data.host.seating?.noteConnection()),
    ...kind.isMatched && { disconnect: ({ data }) => data.host.seating?.noteConnection() },
    reconnect({ data }, session) {
      data.host.seating?.noteConnection();
      data.host.presence.noteActivity(session);
      data.host.publisher.refresh(session);
    },
    message({ data }, session, message) {
      if (message[0] === PACKET) return data.host.realtime?.streams.receive(session, message);
      data.host.presence.noteActivity(session);
      const handled = data.host.clientCalls.receive(session, message);
      return kind.needsCreate ? handled.then(() => data.host.presence.admitWaiting()) : handled;
    },
    async post({ data }, post, { from }) {
      await data.host.posts.receive(post, from);
      if (kind.needsCreate) await data.host.presence.admitWaiting();
    },
    ...kind.hasPostFailed && { postFailed: ({ data }, failure) => data.host.posts.receiveFailure(failure) },
    request: ({ data }, request, caller) => respond(data.host, request, caller),
    alarm: ({ data }, { retries }) => data.host.alarmRunner.fire(retries),
    // An exception has changed nothing, so the room continues. If `postFailed` has thrown, it reloads, so that the SDK calls that again.
    error(room, error, { handler, session, function: name = kind.name }) {
      settings.reporter.notify(error, { room: room.name, function: name, user: session?.user });
      if (name === `${kind.name}.view`) room.data?.host.journal?.update((summary) => summary.errors++);
      return handler === "postFailed" ? "reload" : "continue";
    },
  };
}

/** @param {Host} host */
function save({ record, kind, room, settings, realtime, journal }) {
  const content = record.encode(realtime?.inputs.save(), journal?.save());
  if (content.length > LARGE_ROOM + (journal?.size ?? 0) && !kind.isIncremental) {
    settings.reporter.warn(kind.name, "large", `each commit of room ${JSON.stringify(room.name)} writes over ${content.length >> 10} KiB; ` +
      "add `static incremental = true` to its class to write only the changes");
  }
  return content;
}

/** @param {Host} host @param {Request} request @param {Caller} caller */
async function respond(host, request, caller) {
  if (host.audience && isSpectating(request)) return host.room.skipCommitFor(host.audience.open(request, caller));
  if (!caller.server) return new Response("only the app's rooms and servers can ask a typed room", { status: 403 });
  if (isInspection(request)) return host.inspector.respond(request).finally(() => host.inspector.releaseIfAbsent());
  if (host.seating?.isAnnouncement(request)) return host.seating.receiveAnnouncement(request);
  return isServerCall(request) ? host.serverCalls.receive(request) : host.asks.answer(request);
}

/** @param {Kind} kind @param {Room<Loaded>} room @param {Settings} settings */
function load(kind, room, settings) {
  const id = room.name.slice(kind.name.length + 1);
  if (room.name !== nameOf(kind.name, id)) throw new CloseError(REFUSED, "not-found"); // "lobby:" would be a second "lobby"

  recordConstantsOnce(settings.log);
  const host = new Host(kind, room, id, settings), { record, instance, executor, dryRun } = host;
  const simulation = host.realtime?.simulation;
  const [missing] = record.doubtfulFields;
  if (missing && !record.isMigrated) {
    settings.reporter.warn(kind.name, "shape", `room ${JSON.stringify(room.name)} lacks ${missing}, and was saved without a record of its ` +
      "nested fields; unless the game has deleted that field, raise the class's version and add it in migrate");
  }
  if (host.isCopy) room.signal.addEventListener("abort", () => void host.unload()); // a dry run that times out skips `release`
  room.skipCommitWhen((session, data) => data[0] === PACKET || host.clientCalls.needsNoCommit(session, data));
  host.tasks.resume();
  if (!kind.tickEvery) return;

  /** @param {number} elapsed */
  const tick = (elapsed) => simulation?.step() ?? executor.runIfPresent({
    type: "hook", name: "tick", input: [elapsed], action: () => instance.object.tick?.(elapsed), lacksCaller: true,
  });
  const hasUsers = () => record.online.length > 0;
  const when = () => hasUsers() && host.presence.mayTick;
  const needsCommits = () => !simulation || host.publisher.isHolding; // only inputs let players act without a commit
  if (!dryRun) room.every(kind.tickEvery, tick, { batch: Boolean(simulation), when, needsCommits });
  else if (settings.dryRun.includes("tick")) room.every(kind.tickEvery, (elapsed) => dryRun.tick(() => hasUsers() && tick(elapsed)));
}
