// Checks the types of the manual's examples that are whole programs, which begin with an import. test/manual checks those in Go.

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { PACKAGES, inSDK, tsc } from "../../generate.js";

// Examples have no annotations, and the packages of other projects are not installed.
const config = {
  extends: inSDK("tsconfig.base.json"),
  compilerOptions: { strict: false, noUnusedLocals: false, skipLibCheck: true },
};
const isAboutOtherPackage = (message) => /TS2307: Cannot find module '(?!@trunkline|node:)/.test(message);
// JSON.parse takes the text of a Buffer, although its declaration asks for a string.
const isBufferAsText = (message) => /TS2345: Argument of type '(string \| )?Buffer\b.* to parameter of type 'string'/.test(message);

/** Returns the number of programs in the pages, and their errors, which name the page and its line. */
function check(t, pages) {
  const folder = mkdtempSync(join(tmpdir(), "trunkline-manual-"));
  t.after(() => rmSync(folder, { recursive: true }));
  mkdirSync(join(folder, "node_modules/@trunkline"), { recursive: true });
  for (const name of PACKAGES) symlinkSync(inSDK(name), join(folder, "node_modules/@trunkline", name));
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify(config));
  const sources = [];
  for (const [name, text] of Object.entries(pages)) {
    for (const { 1: program, index } of text.matchAll(/^```js\n(import .*?)^```/gms)) {
      const emptyLines = "\n".repeat(text.slice(0, index).split("\n").length);
      writeFileSync(join(folder, `program${sources.length}.mjs`), emptyLines + program);
      sources.push(name);
    }
  }
  const errors = tsc("-p", folder).filter((message) => !isAboutOtherPackage(message) && !isBufferAsText(message));
  return { programs: sources.length, errors: errors.map((message) => message.replace(/^\S*program(\d+)\.mjs/, (_, i) => sources[i])) };
}

test("the manual's whole programs use only what the packages offer", (t) => {
  const names = ["README.md", ...readdirSync(inSDK("../../docs"), { recursive: true }).map((name) => `docs/${name}`)];
  const pages = names.filter((name) => name.endsWith(".md")).map((name) => [name, readFileSync(inSDK("../..", name), "utf8")]);
  pages.push(["broken.md", '# Title\n\n```js\nimport { serve } from "@trunkline/backend";\nserve(missing, {});\n```\n']);
  const { programs, errors } = check(t, Object.fromEntries(pages));
  assert.ok(programs > 1);
  assert.deepEqual(errors, ["broken.md(5,7): error TS2304: Cannot find name 'missing'."]);
});
