import assert from "node:assert/strict";
import { test } from "node:test";
import { inSDK, tsc } from "../generate.js";

test("serve takes the types of the data, and programs without them still compile", () => {
  const options = ["--ignoreConfig", "--noEmit", "--strict", "--skipLibCheck", "--module", "nodenext", "--typeRoots", inSDK("node_modules/@types")];
  assert.deepEqual(tsc(...options, inSDK("test/testdata/serve.ts")), []);
});
