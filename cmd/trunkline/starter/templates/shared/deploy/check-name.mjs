// Checks that a host name leads to this server, and otherwise says why not and ends with status 1. setup.sh runs it as root before the
// node orders a certificate, because Let's Encrypt allows only five failed tries an hour.
//
//   node check-name.mjs HOST

import { randomUUID } from "node:crypto";
import { Resolver, lookup } from "node:dns/promises";
import { once } from "node:events";
import { createServer, get } from "node:http";
import { networkInterfaces } from "node:os";
import { text } from "node:stream/consumers";
import { domainToASCII } from "node:url";

const MAX_ALIASES = 8;
const TIMEOUT_MS = 5000;
const NO_ANSWER = "which is no address of this server, and does not answer on port 80";

/** Returns a resolver that asks one name server, or those of the system. @param {string} [server] */
function newResolver(server) {
  const resolver = new Resolver({ timeout: 1500, tries: 2 });
  if (server) resolver.setServers([server]);
  return resolver;
}

/** Turns "no such record" into an empty list, and leaves other failures as they are. @param {Promise<string[]>} query */
const records = (query) => query.catch((error) => ["ENOTFOUND", "ENODATA"].includes(error.code) ? [] : Promise.reject(error));

/** @template T @param {Promise<T>[]} promises @returns {Promise<T[]>} */
async function successes(promises) {
  const results = await Promise.allSettled(promises);
  return results.flatMap((result) => result.status === "fulfilled" ? [result.value] : []);
}

/** Returns the IPv4 addresses of the name servers of the zone that contains a name. @param {string} name @returns {Promise<string[]>} */
async function findNameServers(name) {
  const resolver = newResolver();
  const isAlias = (await records(resolver.resolveCname(name))).length > 0; // it would answer with the servers of its target
  const servers = isAlias ? [] : await records(resolver.resolveNs(name));
  if (servers.length === 0 && name.includes(".")) return findNameServers(name.slice(name.indexOf(".") + 1));

  return (await successes(servers.map((server) => resolver.resolve4(server)))).flat();
}

/**
 * Returns the A and AAAA records that one resolver has for a name. If the name is an alias, it returns the addresses of its target.
 * @param {Resolver} resolver @param {string} name @param {number} aliases
 */
async function ask(resolver, name, aliases) {
  const [target] = await records(resolver.resolveCname(name));
  if (target) return aliases < MAX_ALIASES ? findAddresses(target, aliases + 1) : [];

  return (await Promise.all([records(resolver.resolve4(name)), records(resolver.resolve6(name))])).flat();
}

/**
 * Returns a name's addresses. Like Let's Encrypt, it asks the zone's own servers, because a cache or /etc/hosts may say something else.
 * The list is empty if one of them has no address yet. If none answers, as behind a firewall, it asks the system's resolver instead.
 * @param {string} name @param {number} [aliases] the number of CNAME records that led here @returns {Promise<string[]>}
 */
async function findAddresses(name, aliases = 0) {
  const servers = await findNameServers(name).catch(() => []);
  const answers = await successes(servers.map((server) => ask(newResolver(server), name, aliases)));
  if (answers.some((addresses) => addresses.length === 0)) return []; // Let's Encrypt may ask the server that is late
  if (answers.length > 0) return [...new Set(answers.flat())];

  const askSystem = async () => (await lookup(name, { all: true })).map(({ address }) => address);
  return ask(newResolver(), name, aliases).catch(askSystem).catch(() => []);
}

/** Checks that an address leads to this server, even behind a NAT or a proxy, with a request to port 80 like that of Let's Encrypt. */
class Probe {
  #host;
  #token = randomUUID();
  /** Whether the probe's request has arrived here with the headers of an HTTP proxy. */
  sawProxy = false;

  /** @param {string} host */
  constructor(host) {
    this.#host = host;
  }

  /** Starts a server on port 80, which sets `sawProxy` if a proxy forwards the probe. If a node has the port, that node answers instead. */
  async listen() {
    const server = createServer(({ url, headers }, response) => {
      const isProbe = url?.endsWith(this.#token);
      if (isProbe && (headers["x-forwarded-for"] || headers.forwarded)) this.sawProxy = true;
      response.end(`Trunkline's setup ${isProbe ? this.#token : ""}`);
    });
    await once(server.listen(80), "listening").catch(() => {});
  }

  /**
   * Sends the same request to an address and to this machine. Returns undefined if the answers are equal, and otherwise what is wrong.
   * @param {string} address
   */
  async findFault(address) {
    try {
      const [here, there] = await Promise.all([this.#send("127.0.0.1"), this.#send(address)]);
      return here === there ? undefined : "where another server answers";
    } catch {
      return NO_ANSWER;
    }
  }

  /** @param {string} address */
  async #send(address) {
    const path = `/.well-known/acme-challenge/${this.#token}`;
    const request = get({ host: address, path, headers: { host: this.#host }, signal: AbortSignal.timeout(TIMEOUT_MS) });
    const [response] = await once(request, "response");
    return `${response.statusCode} ${response.headers.location} ${await text(response)}`;
  }
}

/** Returns a sentence for each reason why Let's Encrypt would not reach this server under the name `host`. @param {string} host */
async function findProblems(host) {
  const addresses = await findAddresses(host);
  if (addresses.length === 0) return [`${host} has no A or AAAA record yet.`];

  const loopback = addresses.find((address) => /^(127\.|0\.0\.0\.0$|::1?$)/.test(address));
  if (loopback) return [`${host} leads to ${loopback}, which no other machine can reach.`];

  const own = Object.values(networkInterfaces()).flat().map((entry) => entry?.address);
  const others = addresses.filter((address) => !own.includes(address));
  const probe = new Probe(host);
  await probe.listen();
  const faults = await Promise.all(others.map((address) => probe.findFault(address)));

  return others.flatMap((address, i) => {
    const isIPv6 = address.includes(":");
    const isBeyondReach = isIPv6 && probe.sawProxy && faults[i] === NO_ANSWER; // a proxy may have IPv6 although this server has none
    if (!faults[i] || isBeyondReach) return [];
    return [`The ${isIPv6 ? "AAAA" : "A"} record of ${host} leads to ${address}, ${faults[i]}.`];
  });
}

const [name = ""] = process.argv.slice(2);
const host = /[/?#]/.test(name) ? "" : domainToASCII(name);
const problems = host ? await findProblems(host) : [`"${name}" is no host name; write it like game.example.com.`];
for (const problem of problems) console.error(problem);
process.exit(problems.length > 0 ? 1 : 0);
