// Writes the generated files of both packages: a copy of codec.js, and the declarations in `types`. They are committed, so that a
// package installs from a clone without a build. `npm run generate` runs this file, and a test checks that they are current.

import { execFileSync } from "node:child_process";
import { readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export const PACKAGES = ["client", "backend"];

/** Returns the absolute form of a path in sdk/js. @param {string[]} path */
export const inSDK = (...path) => join(import.meta.dirname, ...path);

/** Returns the text of a package's codec.js. */
export const codec = () => "// Generated from ../codec.js by `npm run generate`. Do not edit.\n\n" + readFileSync(inSDK("codec.js"), "utf8");

/** Runs the pinned TypeScript compiler, and throws its messages. @param {string[]} args */
export function tsc(...args) {
  try {
    execFileSync(process.execPath, [inSDK("node_modules/typescript/bin/tsc"), ...args], { encoding: "utf8" });
  } catch (error) {
    throw new Error(`tsc ${args.join(" ")}:\n${/** @type {{ stdout?: string }} */ (error).stdout}`, { cause: error });
  }
}

/** Writes the declarations of a package into a folder. @param {string} name @param {string} folder */
export const declare = (name, folder) =>
  tsc("-p", inSDK(name), "--noEmit", "false", "--declaration", "--emitDeclarationOnly", "--rootDir", inSDK(name), "--outDir", folder);

if (realpathSync(process.argv[1]) === import.meta.filename) {
  for (const name of PACKAGES) {
    writeFileSync(inSDK(name, "codec.js"), codec());
    rmSync(inSDK(name, "types"), { recursive: true, force: true });
    declare(name, inSDK(name, "types"));
  }
}
