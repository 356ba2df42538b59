import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";

test("the client is below 9.3 KB, minified and compressed", async (t) => {
  const entryPoints = [fileURLToPath(new URL("../../client/client.js", import.meta.url))];
  const { outputFiles } = await build({ entryPoints, bundle: true, minify: true, format: "esm", write: false });
  const size = gzipSync(outputFiles[0].contents, { level: 9 }).length;
  t.diagnostic(`${size} bytes`);
  assert.ok(size < 9.26 * 1024, `${size} bytes`);
});

test("a shared login adds less than 600 bytes to the client", async (t) => {
  const resolveDir = fileURLToPath(new URL("../../client", import.meta.url));
  const sizeOf = async (contents) => {
    const { outputFiles } = await build({ stdin: { contents, resolveDir }, bundle: true, minify: true, format: "esm", write: false });
    return gzipSync(outputFiles[0].contents, { level: 9 }).length;
  };
  const client = 'export * from "./client.js";', size = await sizeOf(`${client} export * from "./identity.js";`) - await sizeOf(client);
  t.diagnostic(`${size} bytes`);
  assert.ok(size < 600, `${size} bytes`);
});
