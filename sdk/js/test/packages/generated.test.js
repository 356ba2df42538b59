import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { PACKAGES, SDKS, codec, declarationsIn, declare, inSDK } from "../../generate.js";

const STALE = "is out of date: run `npm run generate` in sdk/js";

for (const name of PACKAGES) {
  test(`the generated files of the ${name} are current`, (t) => {
    if (SDKS.includes(name)) assert.ok(readFileSync(inSDK(name, "codec.js"), "utf8") === codec(name), `${name}/codec.js ${STALE}`);
    const fresh = mkdtempSync(join(tmpdir(), "types-"));
    t.after(() => rmSync(fresh, { recursive: true }));
    declare(name, fresh);
    assert.deepEqual(declarationsIn(inSDK(name, "types")), declarationsIn(fresh), `${name}/types ${STALE}`);
    for (const file of declarationsIn(fresh)) {
      assert.ok(readFileSync(inSDK(name, "types", file)).equals(readFileSync(join(fresh, file))), `${name}/types/${file} ${STALE}`);
    }
  });
}
