// Selects the handlers of each room. sdk/kinds.go is its twin.

import { CloseError, checkKeys } from "../checks.js";
import { HANDLER_NAMES } from "../handlers.js";
import { looksLikeName } from "./name.js";
import { waitAtMost } from "../network/nodes.js";
import { MAX_KIND, isKindName } from "../store/record.js";
/** @import { Handlers } from "../backend.js" */
/** @import { Handler } from "../handlers.js" */
/** @import { RoomState } from "./room.js" */
/** @import { Router } from "../router.js" */

/** @typedef {{ user: string, data: Buffer }} Creation */

const ROOM_NOT_FOUND = 4000, TRY_ELSEWHERE = 1011;
/** The close code that permanently refuses to create a room of an unknown or unusable kind. Only the node sees it. */
const UNKNOWN_KIND = 995;
const UNKNOWN_ID_REASON = "no room has this ID; create the room first, or add a hyphen to make the text a name";
/** How long a room that has moved here without its name waits for a caller who knows the name. */
const NAME_WAIT_MS = 2000;

/**
 * Splits a room's name or a create's data at its first colon, into the kind's name and the rest. Without a colon, all of it is the name.
 * An overlong kind is truncated, but to a length that is still invalid.
 * @param {Buffer} bytes
 */
function cutKind(bytes) {
  const colon = bytes.indexOf(":"), end = colon < 0 ? bytes.length : colon;
  return { name: bytes.toString("latin1", 0, Math.min(end, MAX_KIND + 1)), rest: bytes.subarray(end + 1) };
}

/** Sanitizes and quotes an untrusted kind name, for a close reason. @param {string} name */
const quote = (name) => `"${name.slice(0, MAX_KIND).replace(/[^\w-]/g, "?")}"`;

/** The sender of a post retries after a refusal whose reason begins like this, because a rollout may bring the kind. */
export const UNKNOWN_KIND_REASON = "unknown kind of room";

/**
 * Returns the CloseError that refuses a room permanently, with the code UNKNOWN_KIND for a creation, and otherwise ROOM_NOT_FOUND.
 * @param {string} reason @param {Creation | undefined} creation
 */
const refusal = (reason, creation) => Object.assign(new CloseError(ROOM_NOT_FOUND, reason), creation && { code: UNKNOWN_KIND });

/** A backend's sets of handlers: one for each declared kind of room, and possibly one for all other rooms. It never changes. */
export class Kinds {
  /** @type {Map<string, Handlers>} */
  declared;
  /** The handlers for rooms that select no declared kind, or undefined if such rooms are refused. @type {Handlers | undefined} */
  others;

  /**
   * Splits the handlers into the declared kinds and those for other rooms, and throws for an invalid declaration.
   * @param {Handlers} handlers the argument of `serve`
   */
  constructor(handlers) {
    checkKeys("handler", handlers, [...HANDLER_NAMES, "kinds"]);
    const { kinds = {} } = handlers;
    if (Object.prototype.toString.call(kinds) !== "[object Object]") throw new TypeError("invalid kinds: pass an object, such as { lobby, match }");

    this.declared = new Map(Object.entries(kinds));
    for (const [name, set] of this.declared) checkKind(name, set);
    const hasOthers = !this.declared.size || HANDLER_NAMES.some((name) => Reflect.get(handlers, name));
    this.others = hasOthers ? handlers : undefined;
  }

  /** Returns a room's name up to any first colon if that is a declared kind, and otherwise "". @param {string} roomName */
  selectedBy(roomName) {
    const { name } = cutKind(Buffer.from(roomName));
    return this.declared.has(name) ? name : "";
  }

  /** Reports whether the handlers of a stored room include `dryRun`. @param {{ id: string, name?: string, kind?: string }} room */
  hasDryRun({ id, name, kind }) {
    const set = kind ? this.declared.get(kind) : this.declared.get(this.selectedBy(name || id)) ?? this.others;
    return Boolean(set?.dryRun);
  }

  /** Whether every set of handlers has the handler `save`. */
  get savesRooms() {
    return this.#sets.every((set) => set.save);
  }

  /** Whether any set of handlers has the handler `request`, or the handler `post`, because posts travel in requests. */
  get takesRequests() {
    return this.#sets.some((set) => set.request || set.post);
  }

  /** Throws a TypeError with advice unless every set of handlers has the handler `save`, which a backend with a store needs. */
  requireSave() {
    for (const [name, set] of this.declared) {
      if (!set.save) throw new TypeError(`the option store is set, but the kind ${name} has no handler save: add the handler`);
    }
    if (this.savesRooms) return;
    if (!this.declared.size) throw new TypeError("the option store is set without the handler save: add the handler");
    throw new TypeError("the option store is set, but the handlers beside kinds have no save: add it, or move them into the kinds, which inherit nothing");
  }

  /** Throws a TypeError with advice if any set of handlers has the handler `save`, whose result a backend without a store would discard. */
  forbidSave() {
    if (!this.#sets.some((set) => set.save)) return;
    throw new TypeError("missing store: the result of the handler save would be lost; set the option store to a bucket, or to false if save writes to storage of your own");
  }

  get #sets() {
    return [...this.declared.values(), ...this.others ? [this.others] : []];
  }
}

/** @param {string} name @param {Handlers} set */
function checkKind(name, set) {
  if (!isKindName(name)) throw new TypeError(`invalid kind ${JSON.stringify(name)}: use 1 to ${MAX_KIND} letters, digits, "_" and "-"`);
  if (typeof set !== "object" || !set) throw new TypeError(`the kind ${name} has no handlers: pass an object, such as { load, join, message }`);
  if (set.kinds) throw new TypeError(`the kind ${name} has kinds of its own: declare all kinds side by side`);
  checkKeys(`handler of the kind ${name}:`, set, HANDLER_NAMES);
}

/** The kind of one room, with its handlers. It is selected once, after the store's open and before the first handler. */
export class RoomKind {
  /** The kind's name, or "" for a room without a kind. */
  name = "";
  /** The kind's handlers. The object is empty until the kind is selected. @type {Handlers} */
  handlers = {};
  #room;
  #router;
  /** Whether a client or a request has come for the room. Such a caller brings the room's name, unless it has used the ID. */
  #hasCaller = false;
  #onCaller = () => {};

  /** @param {RoomState} room @param {Router} router */
  constructor(room, router) {
    this.#room = room;
    this.#router = router;
  }

  /** @param {Handler} handler */
  has(handler) {
    return Boolean(Reflect.get(this.handlers, handler));
  }

  noteCaller() {
    this.#hasCaller = true;
    this.#onCaller();
  }

  /**
   * Whether `select` must wait for a caller who brings the room's name, which selects its kind or lets it open. That happens because a move
   * loads a room by its ID.
   */
  get lacksName() {
    const { declared } = this.#router.kinds;
    if (this.#hasCaller || this.#room.wasStored || declared.has(this.#room.api.id)) return false;
    return declared.size > 0 || this.#isUnknownID;
  }

  /** Whether the backend's store lacks the room, so that no request has created it, and its ID may be the hash of a name. */
  get #isUnknownID() {
    const { api, stored, wasStored } = this.#room;
    return Boolean(stored) && !wasStored && !looksLikeName(api.id) && !this.#router.kinds.declared.has(api.id);
  }

  async awaitCaller() {
    await waitAtMost(NAME_WAIT_MS, new Promise((resolve) => this.#onCaller = () => resolve(null)));
  }

  /**
   * Selects the room's kind from the store, the creation's data or the room's name, and returns a function that calls its handler `create`
   * or `load`. It throws a CloseError if the room must be refused.
   * @param {Creation} [creation]
   */
  select(creation) {
    if (!creation && !this.#room.name) this.#findName();

    const { api, stored } = this.#room, { name, rest } = cutKind(creation?.data ?? Buffer.from(this.#room.name || api.id));
    const isDeclared = this.#router.kinds.declared.has(name);
    if (creation && isDeclared && !stored) {
      throw refusal(`only a store keeps the kind of a created room; add one, or join "${name}:something" by name`, creation);
    }

    this.#adopt(name, creation);
    const { handlers } = this;
    if (!creation) return () => handlers.load ? handlers.load(api) : handlers.create?.(api, "", Buffer.alloc(0));
    return () => handlers.create ? handlers.create(api, creation.user, isDeclared ? rest : creation.data) : handlers.load?.(api);
  }

  /**
   * Gives a loading room the name that a caller has brought. If the name selects other handlers than those that have written the stored
   * room, the room does not take the name, and is refused if it then has no handlers. A nameless deleted room is refused too, unless its
   * ID selects the handlers of its stored kind, and so is an unknown ID.
   */
  #findName() {
    const { api, naming, stored, wasStored } = this.#room, { offered } = naming, { kinds } = this.#router;
    const storedKind = stored?.committed.kind, own = storedKind || kinds.selectedBy(api.id);
    if (offered && (!naming.isStored || kinds.selectedBy(offered) === own)) return naming.take(offered);

    const lacksHandlers = !own && !kinds.others;
    if (offered && lacksHandlers) throw naming.refuse(offered, ROOM_NOT_FOUND); // the node repeats the reason of this code only

    // Refuse to load a deleted room with other handlers than those of its stored kind, because they would inherit its unsent posts.
    const isDeleted = stored?.writer.opened && !wasStored;
    if (isDeleted && (lacksHandlers || own !== kinds.selectedBy(api.id))) throw new CloseError(ROOM_NOT_FOUND, "Room deleted");
    if (!offered && !lacksHandlers && this.#isUnknownID) throw new CloseError(ROOM_NOT_FOUND, UNKNOWN_ID_REASON);
  }

  /**
   * Sets the room's kind and handlers, or throws if the backend has no handlers for it.
   * @param {string} offered the kind to use if the store has none for the room @param {Creation | undefined} creation
   */
  #adopt(offered, creation) {
    const { kinds, log } = this.#router, stored = this.#room.stored?.committed.kind, name = stored || offered;
    const declared = kinds.declared.get(name), handlers = declared ?? kinds.others;
    if (stored && !declared) { // another backend may declare the kind
      log.error(`trunkline: cannot load room ${this.#room.label}, which is stored with the kind ${stored}; add that to kinds`);
      throw new CloseError(TRY_ELSEWHERE, `the backend lacks the room's kind ${quote(stored)}`);
    }
    if (!handlers) throw refusal(`${UNKNOWN_KIND_REASON} ${quote(name)}; begin with a kind that the backend declares`, creation);

    this.name = declared ? name : "";
    this.handlers = handlers;
    this.#room.api.kind = this.name; // a copy, because an application may assign its own
  }
}
