// Connections that are opened to a standby while there is no primary. They survive its promotion, and each saves a waiting statement the
// seven round trips of a login.

/** How long spares wait for the next search. */
const SPARE_MS = 5000;

/** @typedef {{ open(): Promise<unknown>, end(): unknown, ref?(): void, unref?(): void, on(event: "error", listener: () => void): unknown }} Spare */

/** The spare connections to one host. @template {Spare} Client */
export class Spares {
  #create;
  #lifetimeMs;
  /** @type {Set<Client>} */
  #clients = new Set();
  /** @type {NodeJS.Timeout | undefined} */
  #expiry;

  /** @param {() => Client} create @param {number} searchMs how long a search can wait for a host that does not respond */
  constructor(create, searchMs) {
    this.#create = create;
    this.#lifetimeMs = SPARE_MS + searchMs;
  }

  /** @param {number} count */
  fill(count) {
    while (this.#clients.size < count) this.#add(this.#create());
    clearTimeout(this.#expiry);
    this.#expiry = setTimeout(() => this.#clients.forEach((client) => this.#discard(client)), this.#lifetimeMs).unref();
  }

  /** Returns a client, which may still be logging in, or undefined if there is none. */
  take() {
    const [client] = this.#clients;
    this.#clients.delete(client);
    client?.ref?.();
    return /** @type {Client | undefined} */ (client);
  }

  /** @param {Client} client */
  #add(client) {
    this.#clients.add(client);
    client.on("error", () => this.#discard(client));
    client.open().then(() => this.#clients.has(client) && client.unref?.(), () => this.#discard(client));
  }

  /** @param {Client} client */
  #discard(client) {
    const isSpare = this.#clients.delete(client);
    if (isSpare) client.end();
  }
}
