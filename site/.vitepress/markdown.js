// Plugins that let VitePress render Markdown that was written for GitHub.

import { existsSync } from "node:fs";
import { join, posix } from "node:path";
import { ROOT, onGitHub } from "./repository.js";

/** @typedef {import("vitepress").MarkdownRenderer} Markdown */

/** Returns the site's form of a link, and throws if its file does not exist. @param {string} href @param {string} page in docs */
function siteLink(href, page) {
  const [, path, anchor] = /^([^#:]+)(#.*|)$/.exec(href) ?? [];
  if (!path) return href; // a whole URL, or an anchor on the same page

  const file = posix.join("docs", posix.dirname(page), path);
  if (!existsSync(join(ROOT, file))) throw new Error(`docs/${page} links to ${file}, which does not exist`);
  if (file === "docs/README.md") return "/" + anchor;
  return /^docs\/.*\.md$/.test(file) ? href : onGitHub(file) + anchor;
}

/** Points links to GitHub if their target is not a page of the site. @param {Markdown} md */
export function repositoryLinks(md) {
  md.core.ruler.after("inline", "repository-links", ({ tokens, env }) => {
    for (const token of tokens.flatMap((block) => block.children ?? [])) {
      if (token.type === "link_open") token.attrSet("href", siteLink(token.attrGet("href") ?? "", env.relativePath));
    }
  });
}

/** Keeps Vue from evaluating `{{ }}` in inline code. @param {Markdown} md */
export function literalCode(md) {
  md.renderer.rules.code_inline = (tokens, i) => `<code v-pre>${md.utils.escapeHtml(tokens[i].content)}</code>`;
}

/** Shows a `js` fence and the `go` fence directly after it as two tabs. @param {Markdown} md */
export function languageTabs(md) {
  md.core.ruler.after("block", "language-tabs", ({ tokens, Token }) => {
    for (let i = tokens.length - 2; i >= 0; i--) {
      const [js, go] = tokens.slice(i, i + 2);
      if (js.info !== "js" || go.info !== "go") continue;
      js.info = "js [JavaScript]";
      go.info = "go [Go]";
      tokens.splice(i, 2, new Token("container_code-group_open", "div", 1), js, go, new Token("container_code-group_close", "div", -1));
    }
  });
}
