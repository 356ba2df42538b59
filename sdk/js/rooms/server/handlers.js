import { CloseError } from "@trunkline/backend";
import { REFUSED, nameOf } from "../shared/protocol.js";
import { Alarm } from "./alarm.js";
import { answer } from "./ask.js";
import { receiveMessage } from "./calls.js";
import { Host } from "./host.js";
import { Kind } from "./kind.js";
import { receiveFailure, receivePost } from "./posts.js";
import { Presence } from "./presence.js";
/** @import { Handlers, Options, Room } from "@trunkline/backend" */
/** @import { RoomClass } from "../shared/types.js" */

/** A game's kinds of rooms by their names. Each is a class that extends `Room`, or has plain handlers. @typedef {Record<string, RoomClass | Handlers>} Rooms */
/**
 * The `room.data` of a typed room: the objects that run its functions, track its users and fire its alarm.
 * @typedef {{ host: Host, presence: Presence, alarm: Alarm }} Loaded
 */

/** The default of the option `rejoinWait`, as in @trunkline/backend. */
const REJOIN_WAIT_MS = 10_000;

/**
 * Turns a game's classes into handlers for `serve` of @trunkline/backend, which then needs the option `store`.
 * @param {Rooms} rooms
 * @param {Pick<Options, "rejoinWait" | "releaseAfter">} [options] those that `serve` gets
 * @returns {{ kinds: Record<string, Handlers> }}
 */
export function handlersOf(rooms, { rejoinWait = REJOIN_WAIT_MS, releaseAfter = Infinity } = {}) {
  if (releaseAfter <= rejoinWait) throw new RangeError(`releaseAfter must exceed the rejoinWait of ${rejoinWait} ms, or users who leave during a crash stay online`);
  if (typeof rooms !== "object" || !rooms) throw new TypeError("missing rooms: pass an object with a class for each kind, such as { lobby: Lobby }");

  /** @type {Map<RoomClass, string>} */
  const names = new Map();
  for (const [name, Class] of Object.entries(rooms)) {
    if (typeof Class !== "function") continue;
    if (names.has(Class)) throw new TypeError(`the kinds ${names.get(Class)} and ${name} have the same class; give one of them a subclass`);
    names.set(Class, name);
  }

  const typed = [...names].map(([Class, name]) => [name, handlersOfKind(new Kind(name, Class, names), rejoinWait)]);
  return { kinds: { ...rooms, ...Object.fromEntries(typed) } };
}

/** @param {Kind} kind @param {number} rejoinWait @returns {Handlers<Loaded>} */
function handlersOfKind(kind, rejoinWait) {
  return {
    create() {
      throw new CloseError(REFUSED, `a typed room has a name; join "${kind.name}:ID"`);
    },
    load: (room) => load(kind, room, rejoinWait),
    save: ({ data }) => data.host.record.encode(),
    join: ({ data }, session) => data.presence.join(session),
    leave: ({ data }, session) => data.presence.leave(session),
    reconnect: ({ data }, session) => data.presence.noteActivity(session),
    async message({ data }, session, message) {
      data.presence.noteActivity(session);
      await receiveMessage(data.host, session, message);
      if (kind.needsCreate) await data.presence.admitWaiting();
    },
    async post({ data }, post, { from }) {
      await receivePost(data.host, post, from);
      if (kind.needsCreate) await data.presence.admitWaiting();
    },
    ...kind.hasPostFailed && { postFailed: ({ data }, failure) => receiveFailure(data.host, failure) },
    request: ({ data }, request, caller) => answer(data.host, request, caller),
    alarm: ({ data }, { retries }) => data.alarm.fire(retries),
    // An exception has changed nothing, so the room continues. If `postFailed` has thrown, it reloads, so that the SDK calls that again.
    error: (_room, _error, { handler }) => handler === "postFailed" ? "reload" : "continue",
  };
}

/** @param {Kind} kind @param {Room<Loaded>} room @param {number} rejoinWait */
function load(kind, room, rejoinWait) {
  const id = room.name.slice(kind.name.length + 1);
  if (room.name !== nameOf(kind.name, id)) throw new CloseError(REFUSED, "not-found"); // "lobby:" would be a second "lobby"

  const host = new Host(kind, room, id), { record, instance } = host;
  room.data = { host, presence: new Presence(host, rejoinWait), alarm: new Alarm(host) };
  if (!kind.tickEvery) return;
  room.every(kind.tickEvery, (elapsed) => record.online.length && host.runIfPresent({ name: "tick", action: () => instance.object.tick?.(elapsed) }));
}
