// Keeps the addresses of moved pages working. A static host cannot respond with a redirect, so each address gets a page that forwards.

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { ROOT } from "./repository.js";
import { movedPages } from "./sidebar.js";

/** Forwards each moved page to the first link in its stub. @param {string} folder the built site */
export function writeRedirects(folder) {
  for (const page of movedPages) {
    const link = readFileSync(join(ROOT, "docs", page), "utf8").match(/\]\(([\w./-]+)\.md(#[\w-]+)?\)/);
    if (!link) throw new Error(`Add a link to the new location to docs/${page}`);

    const path = `${link[1]}.html`, anchor = link[2] ?? "", file = join(folder, page.replace(/\.md$/, ".html"));
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, `<!doctype html>
<title>Moved</title>
<script>location.replace("${path}" + (location.hash || "${anchor}"))</script>
<meta http-equiv="refresh" content="0; url=${path}${anchor}">
`);
  }
}
