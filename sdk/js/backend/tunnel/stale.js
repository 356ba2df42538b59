import { Deliveries } from "./window.js";

/** How long an unreliable message may wait to be sent. */
const MAX_WAIT_MS = 100;
/** How long a near tunnel may take to catch up after a burst. A far one gets two and a half round trips, for TCP's slow start. */
const MIN_CATCH_UP_MS = 250;
/** For this long after the tunnel was behind or a message was dropped, the filter drops unreliable messages whenever the queue is long. */
const STRICT_MS = 5000;
/** How long a decision to send or drop unreliable messages lasts, so that the messages of one tick pass or are dropped together. */
const VERDICT_MS = 20;
/** The minimum time and number of bytes between two heartbeats that the filter asks for. */
const PROBE_MS = 50, PROBE_BYTES = 2 << 10;
/** Up to this many unconfirmed bytes never count as a queue, however late their confirmation is. */
const HARMLESS_BYTES = 8 << 10;
/** The filter uses the shortest round trip of the last two periods of this length, so that it notices a route that becomes longer. */
const PERIOD_MS = 30_000;

/**
 * Decides whether an unreliable message would be stale by the time that it reaches the node. Node.js does not show the kernel's
 * queue, but the answer to a heartbeat confirms all bytes before it. internal/network/pipe/stale.go has the same times.
 */
export class StaleFilter {
  /**
   * The unanswered heartbeats, oldest first. Each has its time, the bytes queued before it, and whether no other was unanswered then.
   * @type {{ at: number, offset: number, alone: boolean }[]}
   */
  #heartbeats = [];
  #last = { at: -Infinity, offset: 0 };
  #queued = 0;
  #confirmed = 0;
  #deliveries = new Deliveries();
  /** The bytes that the node has confirmed in the last round trip plus MAX_WAIT_MS and PROBE_MS. More unconfirmed ones are a long queue. */
  #capacity = 0;
  #wantsHeartbeat = false;
  #nextCheck = 0;
  #strictUntil = 0;
  #drops = false;
  #lastDrop = -Infinity;
  #period = { end: 0, shortest: Infinity, previous: Infinity };
  #onDropping;

  /** @param {() => void} onDropping runs at the first drop after some seconds without one */
  constructor(onDropping) {
    this.#onDropping = onDropping;
  }

  /** The round trip to the node without a queue, in milliseconds. It is infinite before the first answer. */
  get roundTrip() {
    return Math.min(this.#period.shortest, this.#period.previous);
  }

  /** Counts bytes that were queued for the node. @param {number} size */
  queued(size) {
    this.#queued += size;
  }

  /**
   * Whether the tunnel should end its batch with a heartbeat. Since the last heartbeat, there must have been an unreliable message,
   * PROBE_BYTES must have been queued, and PROBE_MS must have passed.
   */
  get needsHeartbeat() {
    return this.#wantsHeartbeat && this.#queued - this.#last.offset >= PROBE_BYTES && performance.now() - this.#last.at >= PROBE_MS;
  }

  heartbeatSent() {
    this.#last = { at: performance.now(), offset: this.#queued };
    this.#heartbeats.push({ ...this.#last, alone: !this.#heartbeats.length });
    this.#wantsHeartbeat = false;
    // If the tunnel is behind, let `drops` drop messages for STRICT_MS. Check that now instead of at the next message, because a late
    // answer may end the lease, and rooms send nothing without a lease.
    if (this.#isBehind()) this.#strictUntil = this.#last.at + STRICT_MS;
  }

  /**
   * Takes the answer to the oldest open heartbeat, as the node answers all in order. It updates the shortest round trip, counts the bytes
   * before that heartbeat as confirmed, and recomputes the capacity.
   */
  heartbeatAnswered() {
    const heartbeat = this.#heartbeats.shift();
    if (!heartbeat) return;

    const now = performance.now();
    const mayHaveQueued = now < this.#strictUntil && !heartbeat.alone; // a persistent queue must not be mistaken for distance
    if (now >= this.#period.end && !mayHaveQueued) this.#period = { end: now + PERIOD_MS, shortest: Infinity, previous: this.#period.shortest };
    this.#period.shortest = Math.min(this.#period.shortest, now - heartbeat.at);

    const allowed = this.roundTrip + MAX_WAIT_MS + PROBE_MS; // a message also waits for the next heartbeat
    this.#capacity = this.#deliveries.add(heartbeat.offset - this.#confirmed, allowed);
    this.#confirmed = heartbeat.offset;
  }

  /**
   * Returns whether to drop an unreliable message now, which is so if the tunnel was behind or dropping within STRICT_MS, and has more
   * unconfirmed bytes than it can deliver in time. The verdict lasts for VERDICT_MS. The call also asks for a heartbeat, and calls
   * `onDropping` when drops begin.
   */
  drops() {
    const now = performance.now();
    this.#wantsHeartbeat = true;
    if (now < this.#nextCheck) return this.#drops;

    this.#nextCheck = now + VERDICT_MS;
    const isLong = this.#heartbeats.length > 0 && this.#queued - this.#confirmed > Math.max(this.#capacity, HARMLESS_BYTES);
    this.#drops = isLong && now < this.#strictUntil;
    if (!this.#drops) return false;

    if (now - this.#lastDrop > STRICT_MS) this.#onDropping();
    this.#lastDrop = now;
    this.#strictUntil = now + STRICT_MS;
    return true;
  }

  /**
   * Reports whether the oldest open heartbeat has waited longer than a round trip plus the time to catch up. The wait is measured up to the
   * second newest heartbeat instead of the current time, because answers are not read while a handler blocks the process.
   */
  #isBehind() {
    const waited = (this.#heartbeats.at(-2)?.at ?? 0) - this.#heartbeats[0].at;
    return waited > this.roundTrip + Math.max(MIN_CATCH_UP_MS, 2.5 * this.roundTrip);
  }
}
