// Runs the program as if it were this process: it gets the streams and signals, and this process ends as the program does.

import { spawn } from "node:child_process";
import { constants } from "node:os";
import { binaryPath } from "./binary.js";

/** @import { ChildProcess } from "node:child_process" */

const isWindows = process.platform === "win32";

/**
 * Starts the program `trunkline` with these arguments, passes signals on to it, and ends this process as the program ends. If it cannot
 * start, this prints why and sets the exit status to 1. It serves the commands `trunkline` and `create-trunkline`.
 * @param {string[]} args
 */
export function run(args) {
  try {
    start(binaryPath(), args);
  } catch (error) {
    fail(/** @type {Error} */ (error).message);
  }
}

/** @param {string} path @param {string[]} args */
function start(path, args) {
  /** @type {NodeJS.Signals[]} */
  const signals = isWindows ? ["SIGINT", "SIGBREAK"] : ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"];
  for (const signal of signals) {
    // Pass the signal on, except on Windows. There the console signals the program itself, and kill() would end it without a drain.
    process.on(signal, () => {
      if (!isWindows) program.kill(signal);
    });
  }

  // Start the program with this process's streams. Unset the variable TRUNKLINE: if it names this launcher, it would start itself forever.
  const program = spawn(path, args, { stdio: "inherit", env: { ...process.env, TRUNKLINE: undefined } });
  program.on("error", (error) => fail(`cannot run ${path}: ${error.message}`));
  program.on("exit", endLikeProgram);
  if (program.pid && !isWindows) killWithLauncher(program);
}

/**
 * Makes sure that the program dies if this process is killed, because SIGKILL cannot be passed on. A shell waits on a pipe from this
 * process, and kills the program when the pipe closes. On Windows, Node's children are in a job object that ends with Node instead.
 * @param {ChildProcess} program
 */
function killWithLauncher(program) {
  const script = `read -r line; kill -KILL ${program.pid}`;
  const watcher = spawn("/bin/sh", ["-c", script], { stdio: ["pipe", "ignore", "ignore"], detached: true }); // out of Ctrl-C's reach
  watcher.on("error", () => {}); // the program also runs in an image without a shell
  program.prependListener("exit", () => watcher.kill("SIGKILL"));
}

/** @param {number | null} status @param {NodeJS.Signals | null} signal */
function endLikeProgram(status, signal) {
  if (!signal) process.exit(status);
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
  process.exit(128 + constants.signals[signal]); // Node ignores some signals, such as SIGPIPE
}

/** @param {string} message */
function fail(message) {
  console.error(`trunkline: ${message}`);
  process.exitCode = 1;
}
