// Fails if code has a type error with today's packages that it did not have with its own release's. Both directories have the same code,
// with the manual's code blocks in "manual", and differ in their node_modules.
//
//   node new-type-errors.mjs BEFORE AFTER

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { extname, join } from "node:path";

const { transformSync } = createRequire(new URL("../../../sdk/js/", import.meta.url))("esbuild");

const CONFIG = {
  compilerOptions: {
    allowJs: true, checkJs: true, noEmit: true, strict: true, skipLibCheck: true, allowImportingTsExtensions: true,
    target: "es2023", module: "preserve", moduleDetection: "force", jsx: "react-jsx", types: ["node"],
  },
};

/** The names that fragments use without importing them. TypeScript is for typed rooms, and JavaScript for plain handlers. */
const IMPORTS = {
  ts: {
    "@trunkline/rooms": ["Room", "call", "caller", "clientVersion", "event", "input", "isDryRun", "refuse", "seats", "serve", "task"],
    "@trunkline/rooms/play": ["connect", "smooth"],
  },
  js: {
    "@trunkline/backend": ["CloseError", "directoryBucket", "fetchRoom", "openPostgresPool", "postgresBucket", "s3Bucket", "serve"],
    "@trunkline/client": ["connect", "createRoom", "login"],
  },
};

/** The code around a fragment that is a class's members, some handlers, or statements. None of it adds a line before the fragment. */
const SURROUNDINGS = {
  ts: [["abstract class Base extends Room { state: any; [name: string]: any } class Fragment extends Base {", "}"], ["", ""]],
  js: [['/** @type {import("@trunkline/backend").Handlers} */ const fragment = {', "};"], ["", ""]],
};

/** @param {string} code @param {string} loader */
function parses(code, loader) {
  try {
    transformSync(code, { loader });
    return true;
  } catch {
    return false;
  }
}

/** Turns a code block into a module. @param {string} path */
function complete(path) {
  const language = extname(path).startsWith(".ts") ? "ts" : "js";
  const block = readFileSync(path, "utf8");
  const candidates = SURROUNDINGS[language].map(([before, after]) => before + block + after);
  const code = candidates.find((candidate) => parses(candidate, `${language}x`));
  assert.ok(code, `cannot parse ${path}`);

  const lacks = (name) => !new RegExp(`import .*\\b${name}\\b`).test(block) && new RegExp(`\\b${name}\\b`).test(code);
  const imports = Object.entries(IMPORTS[language]).map(([from, names]) => `import { ${names.filter(lacks)} } from "${from}";`);
  writeFileSync(path, `${code}\n${imports.join("\n")}\n`);
}

/** Returns the errors in a directory, by their position and number. @param {string} directory */
function typeErrors(directory) {
  for (const name of readdirSync(join(directory, "manual"), { recursive: true })) {
    if (/\.(mjs|jsx|tsx?)$/.test(name)) complete(join(directory, "manual", name));
  }
  writeFileSync(join(directory, "tsconfig.json"), JSON.stringify(CONFIG));
  const { stdout } = spawnSync("node_modules/.bin/tsc", { cwd: directory, encoding: "utf8" });
  const errors = [...stdout.matchAll(/^(\S+: error TS\d+).*/gm)];

  // After a syntax error, tsc would check no types.
  assert.match(stdout, /Cannot find name/);
  return new Map(errors.map(([message, key]) => [key, message]));
}

const [before, after] = process.argv.slice(2).map(typeErrors);
const added = [...after].filter(([key]) => !before.has(key));
assert.deepEqual(added.map(([, message]) => message), []);
