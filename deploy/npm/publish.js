// Publishes the tarballs of pack.js to the registry that npm is configured with. After a failure, run it again: it skips what the
// registry has, but fails if the registry has other content under the same version.
//
//   node publish.js FOLDER

import { execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readFileSync, readdirSync } from "node:fs";
import { resolve } from "node:path";

/** @typedef {{ path: string, name: string, version: string }} Tarball */

// These packages are published after all others, in this order, so that nobody can install a package before those that it needs. A
// launcher without its programs would even install, and leave a lock file without them. Typed rooms need both SDKs, and the project that
// create-trunkline writes needs all three.
const LAST = ["@trunkline/rooms", "@trunkline/cli", "create-trunkline"];

/** @param {string} path @returns {Tarball} */
function readTarball(path) {
  const { name, version } = JSON.parse(execFileSync("tar", ["-xzOf", path, "package/package.json"], { encoding: "utf8" }));
  return { path, name, version };
}

/** Returns the registry's checksum of this version, or undefined if it is not published. @param {Tarball} tarball */
function publishedIntegrity({ name, version }) {
  const args = ["view", `${name}@${version}`, "dist.integrity", "--json", "--prefer-online"];
  const { status, stdout, stderr, error } = spawnSync("npm", args, { encoding: "utf8" });
  const answer = stdout ? JSON.parse(stdout) : undefined;
  if (status === 0) return [answer].flat()[0];
  if (answer?.error?.code === "E404") return undefined;
  throw new Error(`cannot look up ${name}@${version}: ${error?.message ?? stderr}`);
}

/** @param {Tarball} tarball */
function publish(tarball) {
  const id = `${tarball.name}@${tarball.version}`;
  const published = publishedIntegrity(tarball);
  if (!published) {
    execFileSync("npm", ["publish", tarball.path, "--loglevel", "warn"], { stdio: "inherit" });
    return;
  }

  if (published !== "sha512-" + createHash("sha512").update(readFileSync(tarball.path)).digest("base64")) {
    throw new Error(`${id} is published with other content, which npm never replaces; use the first run's tarballs, or a new version`);
  }
  console.log(`${id} is published already`);
}

try {
  const [folder] = process.argv.slice(2);
  if (!folder) throw new Error("name the folder with the tarballs, such as dist/npm");
  const files = readdirSync(folder).filter((file) => file.endsWith(".tgz"));
  if (files.length === 0) throw new Error(`${folder} has no tarballs; run \`make release\``);

  const tarballs = files.map((file) => readTarball(resolve(folder, file)));
  tarballs.sort((a, b) => LAST.indexOf(a.name) - LAST.indexOf(b.name));
  for (const tarball of tarballs) publish(tarball);
} catch (error) {
  console.error(`publish.js: ${/** @type {Error} */ (error).message}`);
  process.exitCode = 1;
}
