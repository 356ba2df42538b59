// Packs all npm packages of a release: one for the program of each platform, the launcher, create-trunkline, both SDKs and typed rooms.
// The command deploy/package runs it. The same files and the same version of Node give the same bytes.
//
//   node pack.js VERSION PROGRAMS OUT PLATFORM...
//
// PROGRAMS has a folder for each platform, such as linux_amd64, with the program and THIRD-PARTY-LICENSES.

import { execFileSync } from "node:child_process";
import { chmodSync, cpSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** @typedef {{ name: string } & Record<string, unknown>} Manifest */

const ROOT = join(import.meta.dirname, "../..");
/** Node's names for the systems and processors that have different names in Go. @type {Record<string, string>} */
const NODE_NAMES = { windows: "win32", amd64: "x64" };
const EXECUTABLES = ["trunkline", "trunkline.exe", "trunkline.js", "create.js"];

const [version, programs, out, ...platforms] = process.argv.slice(2);
if (platforms.length === 0) {
  console.error("usage: node pack.js VERSION PROGRAMS OUT PLATFORM...");
  process.exit(2);
}
const staging = mkdtempSync(join(tmpdir(), "trunkline-npm-"));

/**
 * Writes a package's package.json and LICENSE into its folder, and gives all files fixed modes. It adds the version, the licence, public
 * access and `repository` to the manifest. npm accepts provenance only if `repository` names the workflow's repository.
 * @param {string} folder @param {Manifest} manifest @param {string} directory the package's source in the repository
 */
function complete(folder, manifest, directory) {
  const repository = { type: "git", url: "git+https://github.com/trunkline-edge/trunkline.git", directory };
  const whole = { ...manifest, version, license: "Apache-2.0", repository, publishConfig: { access: "public" } };
  writeFileSync(join(folder, "package.json"), JSON.stringify(whole, null, 2) + "\n");
  cpSync(join(ROOT, "LICENSE"), join(folder, "LICENSE"));

  for (const name of readdirSync(folder, { recursive: true, encoding: "utf8" })) { // npm packs the modes, which depend on the umask
    const path = join(folder, name);
    chmodSync(path, EXECUTABLES.includes(name) || statSync(path).isDirectory() ? 0o755 : 0o644);
  }
}

/**
 * Builds the folder of a platform's npm package, with the program, its licences, a README and a package.json. Returns the package's name.
 * @param {string} platform
 */
function stageProgram(platform) {
  const [os, cpu] = platform.split("_").map((name) => NODE_NAMES[name] ?? name);
  const folder = join(staging, platform);
  for (const file of [os === "win32" ? "trunkline.exe" : "trunkline", "THIRD-PARTY-LICENSES"]) {
    cpSync(join(programs, platform, file), join(folder, file));
  }

  const name = `@trunkline/cli-${os}-${cpu}`;
  const description = `The program trunkline for ${os} on ${cpu}. Install @trunkline/cli, which chooses the package for your system.`;
  writeFileSync(join(folder, "README.md"), `# ${name}\n\n${description}\n`);
  // Add the package.json and the licence. preferUnplugged keeps Yarn from leaving the program in a zip file.
  complete(folder, { name, description, os: [os], cpu: [cpu], preferUnplugged: true }, "cmd/trunkline");
  return name;
}

/**
 * Copies a package's folder from the repository to the staging folder. Its package.json gets the release's version, also for its peers from
 * Trunkline, and the given fields.
 * @param {string} directory @param {object} [fields]
 */
function stageSource(directory, fields) {
  const folder = join(staging, directory.replaceAll("/", "-"));
  cpSync(join(ROOT, directory), folder, { recursive: true });
  const manifest = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  for (const peer of Object.keys(manifest.peerDependencies ?? {})) {
    if (peer.startsWith("@trunkline/")) manifest.peerDependencies[peer] = version;
  }
  complete(folder, { ...manifest, ...fields }, directory);
}

try {
  const names = platforms.map(stageProgram).sort();
  stageSource("deploy/npm/cli", { optionalDependencies: Object.fromEntries(names.map((name) => [name, version])) });
  stageSource("deploy/npm/create", { dependencies: { "@trunkline/cli": version } });
  stageSource("sdk/js/client");
  stageSource("sdk/js/backend");
  stageSource("sdk/js/rooms");

  mkdirSync(out, { recursive: true });
  const folders = readdirSync(staging).map((name) => join(staging, name));
  execFileSync("npm", ["pack", "--loglevel", "warn", "--pack-destination", out, ...folders], { stdio: "inherit" });
} finally {
  rmSync(staging, { recursive: true });
}
