// Searches the site that `make site-build` has written, with the words that a new user would type.

import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { test } from "node:test";
import config from "../.vitepress/config.js";

const firstPages = {
  "rpc": "build/typed-rooms",
  "hot reload": "build/development",
  "rollback": "build/deploy",
  "migration": "build/rollouts",
  "ask another room": "build/posts",
  "hibernation": "build/lifecycle",
  "high availability": "operations/database",
};

/** Loads the index as VitePress's search box does. The box does not export its default options, so they are repeated here. */
async function loadIndex() {
  const MiniSearch = createRequire(import.meta.resolve("vitepress"))("minisearch");

  const chunks = join(config.outDir, "assets/chunks");
  const file = readdirSync(chunks).find((name) => name.startsWith("@localSearchIndexroot"));
  assert.ok(file, `${chunks} has no search index`);

  // The chunk is an ES module, but no package.json above it says so.
  const { default: json } = await import(`data:text/javascript;base64,${readFileSync(join(chunks, file), "base64")}`);

  const { searchOptions, options } = config.themeConfig.search.options.miniSearch;
  return MiniSearch.loadJSON(json, {
    fields: ["title", "titles", "text"],
    storeFields: ["title", "titles"],
    searchOptions: { fuzzy: 0.2, prefix: true, boost: { title: 4, text: 2, titles: 1 }, ...searchOptions },
    ...options,
  });
}

const index = await loadIndex();

for (const [query, page] of Object.entries(firstPages)) {
  test(`a search for "${query}" finds ${page} first`, () => {
    const found = index.search(query).slice(0, 3).map(({ id }) => id);
    assert.ok(found[0]?.includes(`/${page}.html`), `the first results are ${found.join(", ")}`);
  });
}

test("the search omits the internals", () => {
  const found = index.search("raft lease").map(({ id }) => id);
  assert.ok(found.length > 0);
  assert.deepEqual(found.filter((id) => id.includes("/internals/")), []);
});
