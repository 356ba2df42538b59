import { TRY_LATER } from "../shared/protocol.js";
import { Views } from "./views.js";
/** @import { Room, Session } from "@trunkline/backend" */
/** @import { Down, Reply } from "../shared/protocol.js" */
/** @import { Emitted, Moment } from "./run.js" */
/** @import { Viewer } from "./views.js" */

/**
 * What one step of the room owes its pages.
 * @typedef {object} Change
 * @property {Moment} moment the room after the step
 * @property {Emitted[]} [events]
 * @property {Session} [session] the receiver of `replies` and `sync`
 * @property {Reply[]} [replies]
 * @property {number} [sync] the number of the session's sync, whose `replies` are all that the room has for the page
 */
/** What a page has. Its view is undefined until it has got one. @typedef {{ view?: unknown }} Seat */
/** @typedef {{ viewerOf(moment: Moment): Viewer, report(error: unknown): void }} Source */

/** Tells a room's pages of its changes, and only of committed ones. So a crash takes back nothing that a player has seen. */
export class Publisher {
  #room;
  #version;
  #source;
  /** The sessions that have asked for their view. @type {WeakMap<Session, Seat>} */
  #seats = new WeakMap();
  /** The committed changes that no page knows yet. @type {Change[]} */
  #due = [];
  /** What the views show. @type {Moment | undefined} */
  #shown;

  /** @param {Room} room @param {number} version @param {Source} source */
  constructor(room, version, source) {
    this.#room = room;
    this.#version = version;
    this.#source = source;
  }

  /** Call it in the handler that has made the change. @param {Change} change */
  add(change) {
    void this.#room.committed().then((isStored) => {
      if (!isStored) return; // the room has left, and its pages will ask the next backend
      if (!this.#due.length) queueMicrotask(() => this.flush()); // after the other changes of the same commit
      this.#due.push(change);
    });
  }

  /** Sends each page one message for all committed changes. */
  flush() {
    const changes = this.#due.splice(0), moment = changes.at(-1)?.moment;
    if (!moment) return;
    const answers = collectReplies(changes), withEvents = changes.filter(({ events }) => events?.length), online = new Set(moment.online);
    const views = new Views(this.#source.viewerOf(moment)), isChanged = !isSame(moment, this.#shown);
    this.#shown = moment;

    for (const session of this.#room.sessions) {
      const message = answers.get(session) ?? {};
      if (message.sync !== undefined) {
        message.version = this.#version;
        this.#seats.set(session, {});
      }
      const seat = this.#seats.get(session);
      if (!seat) continue; // its sync will bring all of this

      try {
        if (online.has(session.user) && (isChanged || seat.view === undefined)) {
          const { view, update } = views.next(session.user, seat.view);
          seat.view = view;
          Object.assign(message, update);
        }
        Object.assign(message, eventsFor(session.user, withEvents));
        if (Object.keys(message).length) session.send(JSON.stringify(message));
      } catch (error) {
        this.#turnAway(session, error);
      }
    }
  }

  /** The page reconnects until its view works again, and then gets its replies. @param {Session} session @param {unknown} error */
  #turnAway(session, error) {
    this.#seats.delete(session);
    session.close(TRY_LATER, "The room cannot show its view; see the backend's log");
    this.#source.report(error);
  }
}

/** @param {Moment} a @param {Moment | undefined} b */
const isSame = (a, b) => a.state === b?.state && a.online === b.online && a.alarmAt === b.alarmAt;

/** @param {Change[]} changes */
function collectReplies(changes) {
  /** @type {Map<Session, Down>} */
  const owed = new Map();
  for (const { session, sync, replies = [] } of changes) {
    if (!session) continue;
    const message = sync === undefined ? owed.get(session) ?? {} : { sync };
    message.replies ??= [];
    message.replies.push(...replies);
    owed.set(session, message);
  }
  return owed;
}

/** @param {string} user @param {Change[]} changes @returns {Down} */
function eventsFor(user, changes) {
  const witnessed = changes.flatMap(({ moment, events = [] }) => moment.online.includes(user) ? events : []);
  const events = witnessed.filter((event) => event.user === undefined || event.user === user).map(({ message }) => message);
  return events.length ? { events } : {};
}
