import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { PACKAGES, codec, declare, inSDK } from "../generate.js";

const STALE = "is out of date: run `npm run generate` in sdk/js";

for (const name of PACKAGES) {
  test(`the generated files of the ${name} are current`, (t) => {
    assert.ok(readFileSync(inSDK(name, "codec.js"), "utf8") === codec(), `${name}/codec.js ${STALE}`);
    const fresh = mkdtempSync(join(tmpdir(), "types-"));
    t.after(() => rmSync(fresh, { recursive: true }));
    declare(name, fresh);
    assert.deepEqual(readdirSync(inSDK(name, "types")), readdirSync(fresh), `${name}/types ${STALE}`);
    for (const file of readdirSync(fresh)) {
      assert.ok(readFileSync(inSDK(name, "types", file)).equals(readFileSync(join(fresh, file))), `${name}/types/${file} ${STALE}`);
    }
  });
}
