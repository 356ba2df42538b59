import assert from "node:assert/strict";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";
import { inSDK, tsc } from "../../generate.js";
import { typedProject } from "../typed.js";

const readPage = (name) => readFileSync(inSDK(`../../docs/build/${name}.md`), "utf8");
const guide = [
  "typed-rooms", "views", "frontend", "lifecycle", "store", "alarms", "tasks", "posts", "logins", "http", "crashes", "testing", "rollouts",
  "realtime-rooms", "quick-match", "colyseus", "action-tutorial",
].map(readPage).concat(readFileSync(inSDK("../../README.md"), "utf8")).join("\n");

/** Stand-ins for the two files that the action tutorial keeps from the starter, which need Vite and pg. */
const STARTER_FILES = {
  "server/store.ts": "export const store = undefined;",
  "web/settings.ts": 'import { locate } from "@trunkline/rooms/client"; export const settings = locate();',
};

test("the example and the guide compile, and each wrong name, payload and result fails on its line with a message that names it", (t) => {
  const folder = typedProject(t);
  const samples = ["typed.ts", "realtime.ts"];
  for (const name of samples) cpSync(inSDK("test/testdata", name), join(folder, name));
  writeFileSync(join(folder, "ws.d.ts"), 'declare module "ws";');
  const programs = [...guide.matchAll(/^```ts\n\/\/ (\S+\.ts)\n((?:import|export) .*?)^```/gms)].map(([, name, text]) => [name, text]);
  for (const [name, text] of [...programs, ...Object.entries(STARTER_FILES)]) {
    const path = join(folder, "guide", name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text, { flag: "wx" }); // two pages must not use one name
  }
  assert.ok(programs.length >= 6);

  const errors = tsc("-p", folder), linesOf = (name) => readFileSync(join(folder, name), "utf8").split("\n");
  const expected = samples.flatMap((name) => linesOf(name).map((line, i) => ({ place: `${name}(${i + 1},`, text: line.split(" // error: ")[1] })))
    .filter(({ text }) => text);
  assert.deepEqual(errors.filter((error) => !expected.some(({ place, text }) => error.includes(place) && error.includes(text))), []);
  assert.equal(errors.length, expected.length, errors.join("\n"));
});

test("a page gets less than 5 KB of the package, minified and compressed, and no code of the server", async (t) => {
  const contents = 'export * from "./page/client.js"; export * from "./page/react.js";';
  const { outputFiles, metafile } = await build({
    stdin: { contents, resolveDir: inSDK("rooms") }, external: ["@trunkline/client", "react"],
    bundle: true, minify: true, format: "esm", write: false, metafile: true,
  });
  const size = gzipSync(outputFiles[0].contents, { level: 9 }).length;
  t.diagnostic(`${size} bytes`);
  assert.ok(size < 5000, `${size} bytes`);
  assert.deepEqual(Object.keys(metafile.inputs).filter((path) => !/rooms\/(page|shared)\/|<stdin>/.test(path)), []);
});
