// Checks the redirects in the site that `make site-build` has written.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../.vitepress/repository.js";
import { movedPages } from "../.vitepress/sidebar.js";

test("each moved page forwards to a page of the manual", () => {
  assert.ok(movedPages.includes("build/backend.md"));
  for (const page of movedPages) {
    const file = join(ROOT, ".build/site", page.replace(/\.md$/, ".html"));
    const [, path, anchor] = readFileSync(file, "utf8").match(/url=([^"#]+)#?([^"]*)"/);
    const target = readFileSync(join(dirname(file), path), "utf8");
    assert.ok(target.includes(anchor ? `id="${anchor}"` : "<h1"), `${page} forwards to ${path}#${anchor}`);
  }
});
