// Selects one of a database URL's hosts by libpq's rules. libpq tries them in turn for each connection, so every connection would wait for
// a dead first host. Here they are probed concurrently, and the choice stands until it fails.

/** @typedef {{ standby: boolean, readOnly: boolean }} Session */
/** @typedef {(session: Session) => boolean} Requirement */
/** @typedef {{ host: Host, accepts: Requirement }} Choice */

/** How long a host that has not responded keeps its precedence. A probe takes up to 8 round trips. */
const HEAD_START_MS = 3000;
/** While a search waits for one host, it probes the others at this interval, because one of them may return. */
const PROBE_INTERVAL_MS = 1000;
/** The interval for a standby, which may be promoted, and whose probes share a connection. */
const POLL_MS = 250;

/** The values of target_session_attrs, each with the requirement of every pass over the hosts. @type {Record<string, Requirement[]>} */
export const TARGETS = {
  any: [() => true],
  "read-write": [(session) => !session.readOnly],
  "read-only": [(session) => session.readOnly],
  primary: [(session) => !session.standby],
  standby: [(session) => session.standby],
  "prefer-standby": [(session) => session.standby, () => true],
};

/** With the other targets, the URL's order may be all that keeps connections off a standby. */
const PRIMARY_TARGETS = ["read-write", "primary"];

/** pg's timeouts have no code. @param {any} error */
const hasTimedOut = (error) => /^(timeout expired|Query read timeout)$/.test(error.message);

/**
 * Reports whether the next host may be tried: after a network error, while the server starts or stops, or if a pooler has lost it. As in
 * libpq, a failed login or TLS handshake ends the search.
 * @param {any} error
 */
const isUnavailable = (error) => /^(08|57P0|E(?!RR))/.test(error.code) || hasTimedOut(error) || /^Connection terminated/.test(error.message);

/** One of the URL's hosts, with the result of its last probe. */
export class Host {
  /** @type {{ session?: Session, error?: any } | undefined} */
  result;
  /** @type {Promise<void> | undefined} */
  probing;
  #probedAt = -Infinity;
  #timedOut = false;
  #inspect;

  /** @param {string} name @param {() => Promise<Session>} inspect queries the host, within a time limit */
  constructor(name, inspect) {
    this.name = name;
    this.#inspect = inspect;
  }

  /** Whether later hosts must wait for this one's result. */
  get hasHeadStart() {
    return !this.result && !this.#timedOut && performance.now() - this.#probedAt < HEAD_START_MS;
  }

  get endsSearch() {
    return Boolean(this.result?.error) && !isUnavailable(this.result?.error);
  }

  get isProbeDue() {
    return !this.endsSearch && performance.now() - this.#probedAt >= (this.result?.session?.standby ? POLL_MS : PROBE_INTERVAL_MS);
  }

  probe() {
    if (this.probing) return;
    this.#probedAt = performance.now();
    this.probing = this.#inspect().then((session) => this.#finish({ session }), (error) => this.#finish({ error }));
  }

  /** @param {{ session?: Session, error?: any }} result */
  #finish(result) {
    this.result = result;
    this.#timedOut = Boolean(result.error) && hasTimedOut(result.error);
    this.probing = undefined;
  }

  toString() {
    const { session, error } = this.result ?? {};
    if (!session) return `${this.name}: ${error.message || error.code}`;
    return `${this.name} is ${session.standby ? "a standby" : session.readOnly ? "a read-only primary" : "a writable primary"}`;
  }
}

export class HostSelector {
  /** Where new connections go. It is undefined until a search succeeds, and after `distrust`. @type {Choice | undefined} */
  choice;
  /** The host of the last choice. @type {Host | undefined} */
  lastHost;
  #hosts;
  /** The order of precedence, which starts as that of the URL. */
  #ranked;
  #target;
  /** @type {Promise<void> | undefined} */
  #searching;
  /** The standbys of the last search, if it found no primary. One that is promoted need not wait for earlier hosts. @type {Host[]} */
  #promotable = [];

  /** @param {Host[]} hosts @param {string} target a key of TARGETS */
  constructor(hosts, target) {
    this.#hosts = hosts;
    this.#ranked = hosts;
    this.#target = target;
  }

  /** Makes the next connection search again, if this host is the current choice. @param {Host | undefined} host */
  distrust(host) {
    if (host === this.choice?.host) this.choice = undefined;
  }

  /**
   * Makes the next connection search again, and try this host last. A former primary that nobody has demoted still looks writable, but
   * its commits wait forever for a standby.
   * @param {Host | undefined} host on which a statement has timed out
   */
  noteTimeout(host) {
    this.distrust(host);
    if (host && PRIMARY_TARGETS.includes(this.#target)) this.#ranked = [...this.#ranked.filter((other) => other !== host), host];
  }

  /** Resolves when there is a choice. Concurrent callers share one search. */
  async choose() {
    if (!this.choice) await (this.#searching ??= this.#search().finally(() => this.#searching = undefined));
  }

  async #search() {
    for (const host of this.#hosts) {
      host.result = undefined;
      host.probe();
    }

    while (!(this.choice = this.#decide())) {
      for (const host of this.#hosts) if (host.isProbeDue) host.probe();
      let timer;
      await Promise.race([new Promise((resolve) => timer = setTimeout(resolve, POLL_MS)), ...this.#hosts.flatMap((host) => host.probing ?? [])]);
      clearTimeout(timer);
    }
    this.lastHost = this.choice.host;
    this.#promotable = [];
  }

  /** Returns undefined if it needs more results, and throws if no host is suitable. @returns {Choice | undefined} */
  #decide() {
    const last = this.#hosts.find((host) => host.endsSearch);
    const hosts = last ? this.#hosts.slice(0, this.#hosts.indexOf(last) + 1) : this.#hosts;
    for (const accepts of TARGETS[this.#target].slice(0, last ? 1 : undefined)) {
      const promoted = this.#promotable.find((host) => hosts.includes(host) && host.result?.session && accepts(host.result.session));
      if (promoted) return { host: promoted, accepts };

      for (const host of this.#ranked.filter((ranked) => hosts.includes(ranked))) {
        if (host.hasHeadStart) return undefined;
        if (host.result?.session && accepts(host.result.session)) return { host, accepts };
      }
    }
    if (hosts.some((host) => !host.result)) return undefined;

    this.#promotable = hosts.filter((host) => host.result?.session?.standby);
    if (!last) throw new Error(`no host matches target_session_attrs=${this.#target} (${hosts.join("; ")})`);
    const cause = last.result?.error;
    throw Object.assign(new Error(String(last), { cause }), { code: cause.code });
  }
}
