// Decides when a stored room commits and when it pauses. sdk/internal/commit/schedule.go has the same rules and times.

/** The delay of a commit that nothing waits for, and the pause after a failed commit. */
export const SAVE_INTERVAL_MS = 1000;
/** The defaults of `pauseAfter`. The one for a room with a game loop outlasts a database failover. */
const PAUSE_AFTER_MS = 5000, LOOP_PAUSE_AFTER_MS = 60_000;
/**
 * Once a client's unsaved messages reach MAX_UNSAVED bytes, the room commits without waiting for the option `saveEvery`. Each message
 * counts MESSAGE_COST bytes more than its size. The clients' smallest send buffers are four times MAX_UNSAVED.
 */
const MAX_UNSAVED = 16 << 10, MESSAGE_COST = 64;
/**
 * How many bytes of one client's messages a room may handle ahead of its commits before it pauses. MAX_LEAD is half of the smallest default
 * send buffer, which must also hold the client's next message. MAX_LEAD_OVER_UDP is for the much smaller buffers of UDP clients.
 */
const MAX_LEAD = 512 << 10, MAX_LEAD_OVER_UDP = 32 << 10;
/**
 * A backend that is short of CPU time commits messages less often, so that its rooms keep their tick rate. The time between two commits
 * is LATENESS_FACTOR times the ticks' average lateness beyond NORMAL_LATENESS_MS, up to MAX_SPACING_MS.
 */
const NORMAL_LATENESS_MS = 1.5, LATENESS_FACTOR = 100, MAX_SPACING_MS = 500;

/** Decides when a stored room starts its next commit, and when it pauses. It has no clock and no I/O. */
export class CommitSchedule {
  /** Whether a lazy call of `room.committed` waits, which overrides `saveEvery`. */
  isRequiredSoon = false;
  /** Whether a change since the start of the last commit needs the next one at once. */
  urgent = false;
  /** When a failed commit is retried, or undefined unless the last commit has failed. @type {number | undefined} */
  retryAt;
  /** When the room must pause: `pauseAfter` after the start of the first commit since the last success, or Infinity if none has started. */
  pauseAt = Infinity;
  /** The same for a room with a game loop. */
  loopPauseAt = Infinity;

  #saveEvery;
  #pauseAfter;
  #loopPauseAfter;
  /** Whether a client waits for its acknowledgement, which overrides `saveEvery`. */
  #awaited = false;
  /** Whether a reliable message since the start of the last commit needs the next one. */
  #hasMessages = false;
  /** The moving average of how late the room's ticks are. */
  #lateness = 0;
  #startedAt = -Infinity;
  /** @type {number | undefined} */
  #changedAt;
  /** The bytes of each client's reliable messages since the start of the last commit. @type {Map<string, number>} */
  #unsaved = new Map();
  /** The bytes of each client's messages in the commits that have started since the last successful one. @type {Map<string, number>} */
  #committing = new Map();

  /** @param {{ saveEvery?: number, pauseAfter?: number }} options */
  constructor({ saveEvery, pauseAfter }) {
    this.#saveEvery = saveEvery;
    this.#pauseAfter = pauseAfter ?? PAUSE_AFTER_MS;
    this.#loopPauseAfter = pauseAfter ?? LOOP_PAUSE_AFTER_MS;
  }

  /**
   * Returns the time of the next commit for a room that has uncommitted changes. The first rule that applies decides:
   * - After a failure, it is the time of the retry.
   * - An urgent commit is due now.
   * - If `saveEvery` is set and nobody waits, it is `saveEvery` after the last commit's start.
   * - If a reliable message needs it or a client waits, the commit is due at once, or up to MAX_SPACING_MS after the last start if ticks are late.
   * - Otherwise, it is SAVE_INTERVAL_MS after the first call of `due` for these changes.
   * @param {number} now
   */
  due(now) {
    this.#changedAt ??= now;
    if (this.retryAt !== undefined) return this.retryAt;
    if (this.urgent) return now;
    if (this.#saveEvery && !this.#awaited && !this.isRequiredSoon) return this.#startedAt + this.#saveEvery;
    if (this.#hasMessages || this.#awaited) return this.#startedAt + Math.min(LATENESS_FACTOR * (this.#lateness - NORMAL_LATENESS_MS), MAX_SPACING_MS);
    return this.#changedAt + SAVE_INTERVAL_MS;
  }

  /** Adds a tick's delay, up to a cap, to the moving average of lateness. A high average spaces commits apart. @param {number} late */
  ticked(late) {
    this.#lateness += (Math.min(late, MAX_SPACING_MS / 10) - this.#lateness) / 16;
  }

  /**
   * Adds a reliable message, whose acknowledgement waits for a commit, to its client's unsaved bytes. The commit becomes urgent once those
   * reach MAX_UNSAVED.
   * @param {string} client @param {number} size @param {boolean} [isExempt] whether the message itself needs no commit
   */
  received(client, size, isExempt = false) {
    this.#hasMessages ||= !isExempt;
    const unsaved = (this.#unsaved.get(client) ?? 0) + size + MESSAGE_COST;
    this.#unsaved.set(client, unsaved);
    this.urgent ||= unsaved >= MAX_UNSAVED;
  }

  /** Lets the next commit ignore `saveEvery` if a client that waits for its acknowledgement has unsaved messages. @param {string} client */
  expectAck(client) {
    this.#awaited ||= this.#unsaved.has(client);
  }

  /**
   * Makes the next commit urgent if a client whose session has ended has unsaved messages, because nobody would resend them after a crash.
   * @param {string} client
   */
  left(client) {
    this.urgent ||= this.#unsaved.has(client);
  }

  /**
   * Reports whether one more message would take a client's uncommitted bytes beyond MAX_LEAD, or MAX_LEAD_OVER_UDP over UDP, so that the
   * client's send buffer could overflow. It is false for a client without uncommitted messages, whatever the size.
   * @param {string} client @param {number} size @param {string} transport
   */
  exceedsLead(client, size, transport) {
    const earlier = (this.#committing.get(client) ?? 0) + (this.#unsaved.get(client) ?? 0);
    return earlier > 0 && earlier + size + MESSAGE_COST > (transport === "udp" ? MAX_LEAD_OVER_UDP : MAX_LEAD);
  }

  /** @param {number} now */
  started(now) {
    for (const [client, size] of this.#unsaved) this.#committing.set(client, (this.#committing.get(client) ?? 0) + size);
    this.clear();
    this.ticked(0); // without this, the average would stay high after the ticks have stopped
    this.#startedAt = now;
    this.pauseAt = Math.min(this.pauseAt, now + this.#pauseAfter);
    this.loopPauseAt = Math.min(this.loopPauseAt, now + this.#loopPauseAfter);
  }

  /** Resets all that has made a commit due: the urgency, a client's wait, the time of the first change, and the clients' unsaved bytes. */
  clear() {
    this.urgent = false;
    this.#awaited = false;
    this.#hasMessages = false;
    this.isRequiredSoon = false;
    this.#changedAt = undefined;
    this.#unsaved.clear();
  }

  /** @param {number} now */
  failed(now) {
    this.retryAt = now + SAVE_INTERVAL_MS;
  }

  succeeded() {
    this.retryAt = undefined;
    this.pauseAt = Infinity;
    this.loopPauseAt = Infinity;
    this.#committing.clear();
  }
}
