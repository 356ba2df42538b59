import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { PACKAGES, inSDK } from "../../generate.js";

// `require` refuses a module with `await` at its top level, and an entry that has only the condition "import".
test("a CommonJS project can require each entry of each package", { skip: !process.features.require_module }, () => {
  for (const name of PACKAGES) {
    const require = createRequire(inSDK(name, "package.json"));
    for (const entry of Object.keys(require("./package.json").exports)) {
      assert.notDeepEqual(Object.keys(require(`@trunkline/${name}${entry.slice(1)}`)), []);
    }
  }
});
