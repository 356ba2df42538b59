// A user's project in a temporary folder, for the tests of the test kit.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { inSDK } from "../../generate.js";
import { BINARY } from "../node.js";

export const VITEST = inSDK("node_modules/vitest/vitest.mjs");

/** It has the starter's layout: @trunkline/backend is a link to a copy in `vendor`. */
export class Project {
  /** @param {import("node:test").TestContext} t @param {Record<string, string>} files */
  constructor(t, files) {
    this.folder = mkdtempSync(join(tmpdir(), "project-"));
    t.after(() => rmSync(this.folder, { recursive: true }));
    cpSync(inSDK("backend"), this.path("vendor/backend"), { recursive: true });
    this.link("node_modules/@trunkline/backend", this.path("vendor/backend"));
    this.link("node_modules/vitest", dirname(VITEST));
    for (const [name, text] of Object.entries({ "package.json": '{ "type": "module" }', ...files })) writeFileSync(this.path(name), text);
  }

  /** Returns the path of a file, whose folder then exists. @param {string} name */
  path(name) {
    const path = join(this.folder, name);
    mkdirSync(dirname(path), { recursive: true });
    return path;
  }

  /** @param {string} name @param {string} target */
  link(name, target) {
    symlinkSync(target, this.path(name));
  }

  /** Starts Node with only the given variables. @param {string[]} args @param {Record<string, string>} env */
  spawn(args, env = { TRUNKLINE: BINARY }) {
    return spawn(process.execPath, args, { cwd: this.folder, env: { NO_COLOR: "1", PATH: "", ...env } });
  }

  /** Runs Node to its end. @param {string[]} args @param {Record<string, string>} [env] */
  async run(args, env) {
    const child = this.spawn(args, env);
    let output = "";
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => output += chunk);
    const [status] = await once(child, "close");
    return { status, output };
  }
}
