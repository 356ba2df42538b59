// Parses a database URL as libpq and `trunkline store` do. The parser of pg gives several TLS parameters another meaning, and reads
// sslrootcert=system as a file.
// No error repeats the URL, which may contain a password.

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import tls from "node:tls";
import { identityCheckFor } from "../network/identity.js";
import { TARGETS } from "./postgres-hosts.js";

/** @typedef {Record<string, string | undefined>} Parameters */
/**
 * One host's options for a Client of pg, with the values of `ssl` in the order in which to try them.
 * @typedef {{ host: string, port?: string, sslnegotiation?: string, sslChoices: (tls.ConnectionOptions | false)[] }} Server
 */

const URL_PATTERN = /^postgres(?:ql)?:\/\/(?:([^/:]*)(?::([^/]*))?@)?([^/?@]*)(?:\/([^?@]*))?(?:\?([^@]*))?$/;
const ADDRESS_PATTERN = /^(\[[^\]]+\]|[^:]*)(?::(\d*))?$/;
const DEFAULT_PORT = "5432";
const URL_ADVICE = 'use postgres://USER:PASSWORD@HOST:PORT/DATABASE with commas between several hosts, and percent-encode any of "@/?#%" in its parts';
const SSL_MODES = ["disable", "allow", "prefer", "require", "verify-ca", "verify-full"];
/** Ignoring one of these would select another database or weaken a check. */
const UNSUPPORTED = ["service", "passfile", "require_auth", "hostaddr", "sslcrl"];
/** pg itself reads PGUSER, PGPASSWORD and the other variables that are unrelated to TLS. */
const VARIABLES = {
  host: "PGHOST", options: "PGOPTIONS", connect_timeout: "PGCONNECT_TIMEOUT", channel_binding: "PGCHANNELBINDING",
  sslmode: "PGSSLMODE", sslrootcert: "PGSSLROOTCERT", sslcert: "PGSSLCERT", sslkey: "PGSSLKEY", sslpassword: "PGSSLPASSWORD",
  sslnegotiation: "PGSSLNEGOTIATION", target_session_attrs: "PGTARGETSESSIONATTRS",
};

/** @param {string} problem */
const invalid = (problem) => new TypeError(`invalid database URL: ${problem}`);

/**
 * Returns the options for a Client of pg that all hosts share, those of each host, and the URL's target_session_attrs and connect_timeout.
 * @param {string} url
 */
export function parsePostgresURL(url) {
  const given = parametersOf(url);
  const { user, password, dbname, application_name, channel_binding = "prefer", connect_timeout = "0" } = given;

  const unsupported = UNSUPPORTED.find((name) => given[name]);
  if (unsupported) throw invalid(`the pg driver does not support ${unsupported}, so remove it`);
  if (!["disable", "prefer", "require"].includes(channel_binding)) throw invalid("channel_binding must be disable, prefer or require");
  if (!/^\d+$/.test(connect_timeout)) throw invalid("connect_timeout must be a number of seconds");

  const servers = addressesOf(given).map(({ host, port }) => {
    if (port && !(Number(port) >= 1 && Number(port) <= 65535)) throw invalid("the port must be between 1 and 65535");
    const sslChoices = host.startsWith("/") ? [/** @type {const} */ (false)] : sslChoicesFor(host, given);
    return { host, port, sslnegotiation: sslChoices[0] ? given.sslnegotiation : "postgres", sslChoices };
  });
  // Released SDKs ignore this parameter with a single host, so such URLs must keep working.
  const target = servers.length > 1 && given.target_session_attrs || "any";
  if (!Object.hasOwn(TARGETS, target)) throw invalid(`target_session_attrs must be one of ${Object.keys(TARGETS).join(", ")}`);

  const client = {
    user, password, database: dbname ?? given.database, application_name, options: serverOptions(given),
    enableChannelBinding: channel_binding === "require",
  };
  return { client, servers, target, connectTimeoutMs: Number(connect_timeout) * 1000 };
}

/** Pairs the hosts with the ports. A single port applies to all hosts, and an empty item is the default. @param {Parameters} given */
function addressesOf({ host = "", port }) {
  const hosts = host.split(",").map((name) => name || "localhost");
  if (hosts.length === 1) return [{ host: hosts[0], port }];

  const ports = (port ?? process.env.PGPORT ?? "").split(",");
  if (ports.length > 1 && ports.length !== hosts.length) throw invalid(`it has ${hosts.length} hosts, so give one port or ${hosts.length}`);
  return hosts.map((name, i) => ({ host: name, port: (ports[i] ?? ports[0]) || DEFAULT_PORT }));
}

/** Merges the environment, the URL's parts and its query, of which the last wins. @param {string} url @returns {Parameters} */
function parametersOf(url) {
  const match = typeof url === "string" && URL_PATTERN.exec(url.trim());
  if (!match) throw invalid(URL_ADVICE);

  const [, user, password, authority, dbname, query = ""] = match;
  const addresses = authority.split(",").map((address) => ADDRESS_PATTERN.exec(address));
  if (addresses.includes(null)) throw invalid(URL_ADVICE);

  const host = addresses.map((address) => address?.[1].replace(/^\[|\]$/g, "")).join(), port = addresses.map((address) => address?.[2]).join();
  const parts = Object.entries({ user, password, host, port, dbname });
  // URLSearchParams would turn a plus sign into a space.
  const pairs = query.split("&").map((pair) => /^ssl=(true|1)$/.test(pair) ? ["sslmode", "require"] : pair.split(/=(.*)/s));
  const variables = Object.entries(VARIABLES).map(([name, variable]) => [name, process.env[variable]]);
  try {
    const decoded = [...parts, ...pairs].map(([name, value = ""]) => [name, decodeURIComponent(value)]);
    return Object.fromEntries([...variables, ...decoded].filter(([, value]) => value));
  } catch {
    throw invalid(URL_ADVICE);
  }
}

/** Adds the settings that select a table to `options`, because pg would drop them. @param {Parameters} given */
function serverOptions(given) {
  const settings = ["search_path", "role"].filter((name) => given[name]).map((name) => `-c ${name}=${given[name]?.replace(/[\\\s]/g, "\\$&")}`);
  return [given.options ?? "", ...settings].join(" ").trim() || undefined;
}

/** @param {string} host @param {Parameters} given @returns {(tls.ConnectionOptions | false)[]} */
function sslChoicesFor(host, given) {
  const roots = given.sslrootcert ?? defaultFile("root.crt");
  let mode = given.sslmode === "no-verify" ? "require" : given.sslmode ?? "prefer";
  if (!SSL_MODES.includes(mode)) throw invalid(`sslmode must be one of ${SSL_MODES.join(", ")}`);
  if (mode === "prefer" && given.sslnegotiation === "direct") mode = "require";
  if (mode === "require" && roots) mode = "verify-ca";
  // Anyone can get a certificate from a public CA, so only the name proves anything.
  if (roots === "system" || mode === "verify-ca" && !roots) mode = "verify-full";
  if (mode === "disable") return [false];

  const ssl = {
    secureContext: secureContextFor(roots, given),
    rejectUnauthorized: mode.startsWith("verify"),
    checkServerIdentity: mode === "verify-full" ? identityCheckFor(host) : () => undefined,
  };
  if (mode === "allow") return [false, ssl];
  return mode === "prefer" ? [ssl, false] : [ssl];
}

/** @param {string | undefined} roots @param {Parameters} given */
function secureContextFor(roots, { sslcert = defaultFile("postgresql.crt"), sslkey = defaultFile("postgresql.key"), sslpassword }) {
  if (!sslcert !== !sslkey) throw invalid("set both sslcert and sslkey, or neither");
  const ca = !roots || roots === "system" ? systemRoots() : readPEM("sslrootcert", roots);
  const own = sslcert && sslkey ? { cert: readPEM("sslcert", sslcert), key: readPEM("sslkey", sslkey), passphrase: sslpassword } : {};
  try {
    return tls.createSecureContext({ ca, ...own });
  } catch (error) {
    throw invalid(`load sslcert and sslkey: ${Object(error).message}`);
  }
}

function systemRoots() {
  return [...new Set([...tls.getCACertificates("default"), ...tls.getCACertificates("system")])];
}

/** @param {string} name */
function defaultFile(name) {
  const path = process.env.HOME && join(process.env.HOME, ".postgresql", name);
  return path && existsSync(path) ? path : undefined;
}

/** @param {string} parameter @param {string} path */
function readPEM(parameter, path) {
  let text;
  try {
    text = readFileSync(path, "utf8");
  } catch (error) {
    throw invalid(`read ${parameter}: ${Object(error).message}`);
  }
  if (!text.includes("-----BEGIN ")) throw invalid(`${parameter} must name a PEM file, which ${path} is not`);
  return text;
}
