// Runs PostgreSQL with its default settings, which include fsync and synchronous_commit.

import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { chownSync, existsSync, mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { importPeer } from "./import-peer.js";
import { freePort } from "./network.js";
/** @import { Processes } from "./processes.js" */

const DEBIAN_VERSIONS = "/usr/lib/postgresql";

/** @param {string} program */
function locate(program) {
  if (!existsSync(DEBIAN_VERSIONS)) return program;
  return join(DEBIAN_VERSIONS, String(Math.max(...readdirSync(DEBIAN_VERSIONS).map(Number))), "bin", program);
}

/** PostgreSQL does not run as root. */
function account() {
  const id = (/** @type {string} */ flag) => Number(execFileSync("id", process.getuid?.() === 0 ? [flag, "postgres"] : [flag]));
  return { uid: id("-u"), gid: id("-g") };
}

/** Starts a server with an empty database, and returns its URL. @param {Processes} processes */
export async function startPostgres(processes) {
  const user = account(), data = join(processes.directory, "postgres"), port = await freePort();
  mkdirSync(data);
  chownSync(data, user.uid, user.gid);
  execFileSync(locate("initdb"), ["--auth=trust", "--username=game", "--encoding=UTF8", "--no-locale", "--no-sync", data], { ...user, cwd: data });

  const server = processes.start("PostgreSQL", locate("postgres"), ["-D", data, "-h", "127.0.0.1", "-p", String(port), "-k", data], user);
  processes.cleanups.push(() => server.kill("SIGQUIT") && once(server, "exit")); // SIGKILL would leak its shared memory

  const { Client } = (await importPeer("pg")).default, url = `postgres://game@127.0.0.1:${port}/postgres`;
  const run = async (/** @type {string[]} */ ...statements) => {
    const client = new Client(url);
    await client.connect();
    for (const statement of statements) await client.query(statement);
    await client.end();
    return true;
  };
  await processes.waitFor("PostgreSQL", () => run());
  processes.maintenance.push(() => run("VACUUM ANALYZE trunkline_files", "CHECKPOINT"));
  return url;
}
