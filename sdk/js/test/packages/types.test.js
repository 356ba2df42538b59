import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { PACKAGES, inSDK, tsc } from "../../generate.js";

const options = ["--ignoreConfig", "--noEmit", "--strict", "--skipLibCheck", "--module", "nodenext", "--typeRoots", inSDK("node_modules/@types")];

test("serve takes the types of the data, and programs without them still compile", () => {
  assert.deepEqual(tsc(...options, inSDK("test/testdata/serve.ts")), []);
});

test("each name in a package's reference can be imported from the package", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "trunkline-"));
  t.after(() => rmSync(folder, { recursive: true }));

  const programs = PACKAGES.map((name) => {
    const reference = readFileSync(inSDK(`../../docs/reference/javascript-${name}.md`), "utf8");
    const documented = [...reference.matchAll(/^### (\w+)/gm)].map((match) => match[1]);
    assert.ok(documented.includes("Room"));

    const entries = Object.values(JSON.parse(readFileSync(inSDK(name, "package.json"), "utf8")).exports);
    const paths = entries.map(({ types }) => JSON.stringify(inSDK(name, types.replace(/\.d\.ts$/, ".js"))));
    // Two entries may export the same name, which is an error that leaves the name usable.
    writeFileSync(join(folder, `${name}-all.mts`), ["// @ts-nocheck", ...paths.map((path) => `export * from ${path};`)].join("\n"));

    const program = join(folder, `${name}.mts`);
    writeFileSync(program, `import type { ${documented} } from "./${name}-all.mjs";`);
    return program;
  });
  assert.deepEqual(tsc(...options, ...programs), []);
});
