/** @import { Connection, Listener } from "../link.js" */

/** A session in a room. @typedef {Connection & { transport?: string, rtt?: number }} Session */
/** @typedef {(listener: Listener, options?: { unreliable: boolean }) => Session} OpenSession */

const RETRY_MS = 100;

/**
 * Holds a room's current session, and replaces its WebSocket with WebTransport once that works. Starting with WebTransport would delay
 * every join, and by 5 s on a network that blocks UDP.
 */
export class UpgradableSession {
  /** @type {Session} */
  current;
  /** @type {Session | undefined} */
  #candidate;
  #hasTried = false;
  #open;
  #listener;

  /** @param {OpenSession} open @param {Listener} listener gets the events of the current session */
  constructor(open, listener) {
    this.#open = open;
    this.#listener = listener;
    this.current = this.#start(() => {});
  }

  upgrade() {
    if (this.#hasTried) return;
    this.#hasTried = true;
    this.#candidate = this.#start(() => this.#switch(), { unreliable: true });
  }

  close() {
    this.#dropCandidate();
    return this.current.close();
  }

  /** @param {() => void} onConnect runs while the session is a candidate @param {{ unreliable: boolean }} [options] */
  #start(onConnect, options) {
    const listener = this.#listener;
    /** @type {Session | undefined} */
    let session; // it may report while it is being opened
    const isCurrent = () => session ? session === this.current : !options;
    session = this.#open({
      get snapshot() { return listener.snapshot; },
      get isClosing() { return listener.isClosing; },
      receive: (...message) => void (isCurrent() && listener.receive(...message)),
      sync: () => void (isCurrent() && listener.sync()),
      noteConnection: (isConnected, ...details) => isCurrent() ? listener.noteConnection(isConnected, ...details) : void (isConnected && onConnect()),
      end: (...why) => {
        if (!isCurrent()) return;
        this.#dropCandidate();
        listener.end(...why);
      },
    }, options);
    return session;
  }

  /** The room must have handled all earlier messages, because the new session's sync reports the calls without a reply as lost. */
  #switch() {
    const candidate = this.#candidate, old = this.current;
    if (candidate?.status !== "connected") return;
    if (candidate.transport !== "webtransport" || this.#listener.isClosing) return this.#dropCandidate();
    if (old.buffered || old.status !== "connected") return void setTimeout(() => this.#switch(), RETRY_MS);

    this.current = candidate;
    this.#candidate = undefined;
    this.#listener.sync();
    this.retire = () => void old.close();
  }

  /** Closes the replaced session. Call it once the room has answered on the new one, so that the user never counts as offline. */
  retire = () => {};

  #dropCandidate() {
    void this.#candidate?.close();
    this.#candidate = undefined;
    this.retire();
  }
}
