// Checks a release's TypeScript against today's packages. It runs in the release's checkout, whose top-level node_modules has today's
// packages, while sdk/js/node_modules has the release's own.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";

const TEMPLATES = "cmd/trunkline/starter/templates";
const PROJECTS = [`${TEMPLATES}/four-in-a-row`, `${TEMPLATES}/shooter`, "examples/trade"];
/** The parts of the story example that need no Express. Releases before 0.7.0 lack them. */
const STORY_FILES = ["backend", "page", "promote"].map((name) => `examples/story/${name}.ts`);

/** @param {string} path */
const read = (path) => readFileSync(path, "utf8");

/** @param {string} program @param {string[]} args */
function run(program, ...args) {
  const { status, stdout, stderr, error } = spawnSync(program, args, { encoding: "utf8" });
  assert.equal(status, 0, `${error ?? ""}${stdout}${stderr}`);
}

test("the starters and examples compile", () => {
  mkdirSync("checks");
  for (const starter of PROJECTS.filter((project) => project.startsWith(TEMPLATES))) {
    for (const part of ["server", "web"]) cpSync(`${TEMPLATES}/shared/${part}`, `${starter}/${part}`, { recursive: true });
  }
  writeFileSync("checks/untyped.d.ts", ["ws", "react-dom/client"].map((name) => `declare module "${name}";`).join("\n"));
  writeFileSync("checks/pg.d.ts", 'declare module "pg" { const pg: Record<"Pool" | "Client", new (options: any) => any>; export default pg; }');
  const include = ["checks", ...PROJECTS, ...STORY_FILES];
  writeFileSync("tsconfig.json", JSON.stringify({ ...JSON.parse(read(`${TEMPLATES}/shared/tsconfig.json`)), include }));
  run("node_modules/.bin/tsc");
});

for (const project of PROJECTS) {
  test(`the tests of ${project} pass`, () => {
    const source = JSON.parse(read(`${project}/package.json`)).scripts.test.split(" ").at(-1);
    const bundle = `${project}/test.mjs`;
    run("node_modules/.bin/esbuild", `${project}/${source}`, "--bundle", "--packages=external", "--format=esm", `--outfile=${bundle}`);
    run(process.execPath, bundle);
  });
}
