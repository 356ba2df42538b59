// Writes the generated files of the packages: the SDKs' copies of codec.js, and the declarations in `types`. They are committed, so that
// a package installs from a clone without a build. `npm run generate` runs this file, and a test checks that they are current.

import { spawnSync } from "node:child_process";
import { readFileSync, readdirSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";

/** The folder names of the two npm packages that speak the wire protocol, and so get a copy of codec.js. */
export const SDKS = ["client", "backend"];
/** The npm packages in the order of their generation, because each may depend on the declarations of the earlier ones. */
export const PACKAGES = [...SDKS, "rooms"];

/** Returns the absolute form of a path in sdk/js. @param {string[]} path */
export const inSDK = (...path) => join(import.meta.dirname, ...path);

/** Returns the text of a package's codec.js. Every page downloads the client's, so it lacks what only tunnels use. @param {string} name */
export function codec(name) {
  const lines = readFileSync(inSDK("codec.js"), "utf8").split("\n");
  const kept = lines.filter((line) => name !== "client" || !line.endsWith("// tunnels only"));
  return "// Generated from ../codec.js by `npm run generate`. Do not edit.\n\n" + kept.join("\n");
}

/** Runs the pinned TypeScript compiler. Returns its errors, with paths from the root of the repository. @param {string[]} args */
export function tsc(...args) {
  const command = [inSDK("node_modules/typescript/bin/tsc"), "--pretty", "false", ...args];
  const { status, stdout, stderr } = spawnSync(process.execPath, command, { cwd: inSDK("../.."), encoding: "utf8", maxBuffer: Infinity });
  if (status === 0) return [];
  if (!stdout) throw new Error(`tsc did not run; run \`npm ci\` in sdk/js\n${stderr}`);
  return stdout.trim().split(/\n(?=\S)/);
}

/** Returns the sorted, relative paths of all .d.ts files in a folder and its subfolders. @param {string} folder */
export const declarationsIn = (folder) => readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((file) => file.endsWith(".d.ts")).sort();

/** Returns the absolute paths of the declarations in a folder that a package's entry points import. @param {string} name @param {string} folder */
function reachableIn(name, folder) {
  /** @type {{ exports: Record<string, { types: string }> }} */
  const { exports } = JSON.parse(readFileSync(inSDK(name, "package.json"), "utf8"));
  const reached = new Set(Object.values(exports).map(({ types }) => join(folder, relative("types", types))));
  for (const file of reached) { // also visits the files that it adds
    for (const [, path] of readFileSync(file, "utf8").matchAll(/(?:from |import\(?)\s*["'](\.[^"']+)\.js["']/g)) {
      reached.add(join(dirname(file), `${path}.d.ts`));
    }
  }
  return reached;
}

/**
 * Compiles a package's public .d.ts files into a folder, and strips the type arguments of typed arrays. It throws the compiler's errors.
 * @param {string} name @param {string} folder
 */
export function declare(name, folder) {
  const flags = ["--noEmit", "false", "--declaration", "--emitDeclarationOnly", "--skipLibCheck"]; // check.js checks the libraries
  const errors = tsc("-p", inSDK(name), ...flags, "--rootDir", inSDK(name), "--outDir", folder);
  if (errors.length) throw new Error(errors.join("\n"));

  const reached = reachableIn(name, folder);
  for (const file of declarationsIn(folder).map((file) => join(folder, file))) {
    if (!reached.has(file)) rmSync(file);
  }
  for (const file of reached) { // typed arrays are generic only since TypeScript 5.7
    writeFileSync(file, readFileSync(file, "utf8").replace(/\b(Buffer|\w+Array)<ArrayBuffer(Like)?>/g, "$1"));
  }
}

if (realpathSync(process.argv[1]) === import.meta.filename) {
  for (const name of SDKS) writeFileSync(inSDK(name, "codec.js"), codec(name));
  for (const name of PACKAGES) {
    rmSync(inSDK(name, "types"), { recursive: true, force: true });
    declare(name, inSDK(name, "types"));
  }
}
