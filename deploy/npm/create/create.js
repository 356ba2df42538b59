#!/usr/bin/env node
// `npm create trunkline [FOLDER] -- [--template NAME]`. It chooses the package manager, asks for the folder if none is given, and runs
// `trunkline new`, which has the templates.

import { createInterface } from "node:readline";
import { parseArgs } from "node:util";
import { run } from "@trunkline/cli/run";

const DEFAULT_FOLDER = "my-game";

/** @param {string[]} args */
function create(args) {
  const manager = process.env.npm_config_user_agent?.startsWith("pnpm/") ? "pnpm" : "npm";
  run(["new", "--install-with", manager, ...args]);
}

/** @param {string[]} flags */
function askForFolder(flags) {
  const terminal = createInterface({ input: process.stdin, output: process.stdout });
  process.exitCode = 1; // stays if the user leaves with Ctrl-C or Ctrl-D
  terminal.question(`Folder for the game (${DEFAULT_FOLDER}): `, (answer) => {
    terminal.close();
    create([...flags, "--", answer.trim() || DEFAULT_FOLDER]);
  });
}

const args = process.argv.slice(2);
const { positionals } = parseArgs({ args, strict: false, options: { template: { type: "string" } } });
if (process.env.npm_config_template) { // npm has taken the flag for itself, and its value may look like the folder
  console.error("Put -- before --template, as in: npm create trunkline my-game -- --template shooter");
  process.exitCode = 2;
} else if (positionals.length > 0 || args.includes("--help") || args.includes("-h")) create(args);
else if (process.stdin.isTTY) askForFolder(args);
else create([DEFAULT_FOLDER, ...args]);
