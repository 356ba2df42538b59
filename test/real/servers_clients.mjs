// Usage: node servers_clients.mjs LIBRARY ANNS_URL BOBS_URL
//
// Two clients of one library. For each line of standard input, both keep typing that line until each has the other's. The
// program then runs the library's own check, and prints a report as JSON.
//
// HOSTS maps host names to lists of addresses, as JSON. TOKEN is a Trunkline token, if the URLs need one.
import dns from "node:dns";
import { setDefaultAutoSelectFamilyAttemptTimeout } from "node:net";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { libraries } from "./servers_libraries.mjs";

const [library, ...urls] = process.argv.slice(2);

// Node, like a browser, tries the addresses of a name in turn. That is how these clients find another node.
// By default it gives each one 250 ms, and so skips a live node if this process stalls. A killed node refuses at once.
setDefaultAutoSelectFamilyAttemptTimeout(10_000);
const hosts = JSON.parse(process.env.HOSTS);
dns.lookup = (name, _options, done) => process.nextTick(done, null, (hosts[name] ?? [name]).map((address) => ({ address, family: 4 })));

/** Adds up the time in which a client has no connection, and is not trying to get one. */
class Backoff {
  milliseconds = 0;
  #since;

  start() {
    this.#since ??= performance.now();
  }

  stop() {
    if (this.#since) this.milliseconds += performance.now() - this.#since;
    this.#since = undefined;
  }
}

let awaited, arrived;
const missing = new Set();

async function connect(url, name, other) {
  const backoff = new Backoff();
  const onEdit = (text) => text === `${other} ${awaited}` && missing.delete(name) && missing.size === 0 && arrived(Date.now());
  return { name, backoff, ...await libraries[library]({ url, name, other, token: process.env.TOKEN, onEdit, backoff }) };
}

const clients = [await connect(urls[0], "ann", "bob"), await connect(urls[1], "bob", "ann")];
for await (awaited of createInterface({ input: process.stdin })) {
  let at;
  arrived = (time) => at = time;
  for (const { name } of clients) missing.add(name);
  while (!at) {
    for (const { name, edit } of clients) edit(`${name} ${awaited}`);
    await sleep(100); // the interval at which the edits are repeated until they arrive
  }
  const backoff = Math.round(Math.max(...clients.map((client) => client.backoff.milliseconds)));
  for (const client of clients) client.backoff.milliseconds = 0;
  await clients[0].check?.();
  console.log(JSON.stringify({ at, backoff }));
}
process.exit();
