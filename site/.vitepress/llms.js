// Writes the manual for language models, as https://llmstxt.org proposes: the index llms.txt, each page as Markdown, and the guides and
// the reference together in llms-full.txt.

import { readFileSync, writeFileSync } from "node:fs";
import { join, posix } from "node:path";
import { ROOT, onGitHub } from "./repository.js";
import { readSidebar } from "./sidebar.js";
/** @import { DefaultTheme } from "vitepress" */

/** @typedef {{ title: string, path: string, text: string }} Page */

/** The site's address, with which links begin. A release sets both variables, and without them it is "/". */
const SITE = (process.env.SITE_ORIGIN ?? "") + (process.env.SITE_BASE ?? "/");

/** Matches code, which must stay as it is, or else the target of a link. */
const CODE_OR_LINK = /^ *```[^]*?^ *```|`[^`\n]*`|(?<=\]\()([^)\s]+)/gm;

/** @param {string} folder the built site */
export function writeForModels(folder) {
  const sections = readSidebar().flatMap((part) => sectionsOf(part, String(part.text))).filter(({ pages }) => pages.length);
  const pages = sections.flatMap((section) => section.pages);
  const contents = readPage("Documentation", "README.md");
  for (const { path, text } of [contents, ...pages]) writeFileSync(join(folder, path), text);

  const head = `# Trunkline\n\n> ${firstParagraph(contents)}\n`;
  const lists = sections.map(({ heading, pages }) => `## ${heading}\n\n${pages.map(listItem).join("")}`);
  const whole = `[llms-full.txt](${SITE}llms-full.txt) has all pages in one file, except for the internals.\n`;
  writeFileSync(join(folder, "llms.txt"), [head, whole, ...lists].join("\n"));

  const forUsers = pages.filter(({ path }) => !path.startsWith("internals/"));
  writeFileSync(join(folder, "llms-full.txt"), [head, ...forUsers.map(({ text }) => text)].join("\n"));
}

/**
 * Flattens a group of the sidebar, because llms.txt has one level of headings.
 * @param {DefaultTheme.SidebarItem} group @param {string} heading
 * @returns {{ heading: string, pages: Page[] }[]}
 */
function sectionsOf({ items = [] }, heading) {
  const pages = items.flatMap(({ text, link }) => (link?.startsWith("/") ? readPage(String(text), link.slice(1)) : []));
  const below = items.filter((item) => item.items).flatMap((group) => sectionsOf(group, `${heading}: ${group.text}`));
  return [{ heading, pages }, ...below];
}

/** Returns a page without its comments, and with links that work wherever it is read. @param {string} title @param {string} path in docs */
function readPage(title, path) {
  const source = readFileSync(join(ROOT, "docs", path), "utf8").replace(/<!-- (flag|const) .*?-->/g, "");
  const text = source.replace(CODE_OR_LINK, (match, href) => (href ? wholeLink(href, path) : match));
  return { title, path, text };
}

/** @param {string} href @param {string} page in docs */
function wholeLink(href, page) {
  const [, target, anchor] = /^([^#:]*)(#.*|)$/.exec(href) ?? [];
  if (target === undefined) return href; // a whole URL

  const file = posix.join("docs", target ? posix.join(posix.dirname(page), target) : page);
  return (/^docs\/.*\.md$/.test(file) ? SITE + file.slice("docs/".length) : onGitHub(file)) + anchor;
}

/** Returns the first prose of a page on one line, without links. @param {Page} page */
function firstParagraph({ text }) {
  const paragraph = text.replace(/^```[^]*?^```/gm, "").split(/\n\n+/).find((block) => /^[\w[`]|^\*\*/.test(block)) ?? "";
  return paragraph.replace(/\[([^\]]+)\]\(\S+?\)/g, "$1").replaceAll("**", "").replace(/\s+/g, " ").trim();
}

/** @param {Page} page */
function listItem(page) {
  const [firstSentence] = firstParagraph(page).split(/(?<=\.) (?=[A-Z`])/);
  return `- [${page.title}](${SITE}${page.path}): ${firstSentence.replace(/:$/, ".")}\n`;
}
