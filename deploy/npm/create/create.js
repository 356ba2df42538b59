#!/usr/bin/env node
// `npm create trunkline [FOLDER]`. The program has the template, so this only chooses the folder and the package manager.

import { createInterface } from "node:readline";
import { run } from "@trunkline/cli/run";

const DEFAULT_FOLDER = "my-game";

/** @param {string[]} args */
function create(args) {
  const manager = process.env.npm_config_user_agent?.startsWith("pnpm/") ? "pnpm" : "npm";
  run(["new", "--install-with", manager, ...args]);
}

function askForFolder() {
  const terminal = createInterface({ input: process.stdin, output: process.stdout });
  process.exitCode = 1; // stays if the user leaves with Ctrl-C or Ctrl-D
  terminal.question(`Folder for the game (${DEFAULT_FOLDER}): `, (answer) => {
    terminal.close();
    create(["--", answer.trim() || DEFAULT_FOLDER]);
  });
}

const args = process.argv.slice(2);
if (args.length > 0) create(args);
else if (process.stdin.isTTY) askForFolder();
else create([DEFAULT_FOLDER]);
