// Provides the source of each release that the benchmark compares.

import { execFileSync } from "node:child_process";
import { mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build } from "esbuild";

/** `root` has the layout of the repository, and `lobby` is a module that exports the rooms of a starter with a lobby. @typedef {{ root: string, lobby: string }} Source */

export const ROOT = fileURLToPath(new URL("../../../..", import.meta.url));
/** The starters no longer have a lobby, so every release runs the one from this commit and path. */
const LOBBY_COMMIT = "f79c9cb4", STARTER = "cmd/trunkline/starter/templates/four-in-a-row/server";

export const RELEASES = [{ name: "this tree", commit: "" }, { name: "0.8.0", commit: "265c167fb" }];

/** Returns the URL of a module of a release's SDK. @param {string} root @param {string} file */
export const urlOf = (root, file) => pathToFileURL(join(root, "sdk/js", file)).href;

/** Extracts a commit, or uses the working tree for "". @param {string} commit @param {string} directory is created @returns {Promise<Source>} */
export async function prepare(commit, directory) {
  mkdirSync(directory);
  if (commit) extract(commit, directory);
  unpack(LOBBY_COMMIT, directory, [STARTER]);
  const root = commit ? directory : ROOT, lobby = join(directory, "starter.mjs");
  await build({
    entryPoints: [join(directory, STARTER, "rooms.ts")], outfile: lobby, bundle: true, platform: "node", format: "esm", target: "node26",
    nodePaths: [join(ROOT, "sdk/js/node_modules")],
    plugins: [{
      name: "sdk",
      setup: (bundler) => bundler.onResolve({ filter: /^@trunkline\/rooms$/ }, () => ({ path: urlOf(root, "rooms/server/rooms.js"), external: true })),
    }],
  });
  return { root, lobby };
}

/** @param {string} commit @param {string} root @param {string[]} paths */
function unpack(commit, root, paths) {
  const archive = join(root, "source.tar");
  try {
    execFileSync("git", ["-C", ROOT, "archive", "-o", archive, commit, ...paths]);
  } catch (cause) {
    throw new Error(`find commit ${commit}: the benchmark needs a full git clone`, { cause });
  }
  execFileSync("tar", ["-xf", archive, "-C", root]);
}

/** @param {string} commit @param {string} root */
function extract(commit, root) {
  unpack(commit, root, ["sdk/js/backend", "sdk/js/rooms"]);
  const modules = join(root, "node_modules");
  mkdirSync(join(modules, "@trunkline"), { recursive: true });
  symlinkSync(join(root, "sdk/js/backend"), join(modules, "@trunkline/backend"));
}
