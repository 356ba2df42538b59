// A program that runs the test kit's node until its standard input closes. The system closes that pipe however the test's process ends,
// so no node is left behind. It prints one line of JSON: the node's ports, or { error }.

import { spawn } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

const ADVICE = "install @trunkline/cli, add trunkline to PATH, or set TRUNKLINE to the program's path";
const PORTS = ["client", "tunnel", "tcp", "udp", "admin", "node", "gossip"];
const STOP_MS = 2000;

/**
 * Returns the path of the trunkline program in @trunkline/cli, or undefined if that package is missing. It searches the user's project
 * first, because a linked copy of this package cannot see that project's dependencies.
 */
async function findInPackage() {
  let entry;
  try {
    entry = createRequire(import.meta.url).resolve("@trunkline/cli", { paths: [process.cwd(), dirname(fileURLToPath(import.meta.url))] });
  } catch (error) {
    if (/** @type {NodeJS.ErrnoException} */ (error).code === "MODULE_NOT_FOUND") return undefined;
    throw error;
  }
  const { binaryPath } = await import(pathToFileURL(entry).href);
  return String(binaryPath());
}

/**
 * Returns the path of the trunkline program that `trunkline new` has left in .trunkline of a folder or its ancestors, or undefined.
 * @param {string} folder @returns {string | undefined}
 */
function findInStarter(folder) {
  const path = join(folder, ".trunkline", process.platform === "win32" ? "trunkline.exe" : "trunkline");
  if (existsSync(path)) return path;
  return dirname(folder) === folder ? undefined : findInStarter(dirname(folder));
}

/** @param {object} result */
function report(result) {
  console.log(JSON.stringify(result));
}

/** @param {string} program */
function runNode(program) {
  const folder = mkdtempSync(join(tmpdir(), "trunkline-test-"));
  process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
  const portsFile = join(folder, "ports.json");

  const flags = ["--bind-addr=127.0.0.1", "--tls=off", "--no-quic", "--usage=off", "--drain=0s", "--log-level=error"];
  const addresses = PORTS.map((port) => `--${port}-addr=127.0.0.1:0`);
  // Start `trunkline dev` without the environment's TRUNKLINE_ variables, which would configure the node.
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("TRUNKLINE_")));
  const node = spawn(program, ["dev", `--ports-file=${portsFile}`, ...flags, ...addresses], { env, windowsHide: true });

  let log = "";
  node.stderr.on("data", (chunk) => log += chunk);
  node.stdout.on("data", function onBanner() { // the node prints it when it is ready
    if (!existsSync(portsFile)) return;
    node.stdout.off("data", onBanner);
    report(JSON.parse(readFileSync(portsFile, "utf8")));
  });
  node.on("error", (error) => report({ error: `${error.message}; ${ADVICE}` }));
  node.on("close", (status, signal) => {
    report({ error: `${program} has ended with ${signal ?? `status ${status}`}\n${log}`.trim() });
    process.stdin.destroy();
  });

  const stop = () => {
    node.kill(); // SIGTERM first, because a launcher script could not pass SIGKILL on
    setTimeout(() => node.kill("SIGKILL"), STOP_MS).unref();
  };
  process.stdin.on("close", stop).resume();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, stop);
}

process.stdout.on("error", () => {}); // the test's process may be gone
try {
  runNode(process.env.TRUNKLINE || await findInPackage() || findInStarter(process.cwd()) || "trunkline");
} catch (error) {
  report({ error: /** @type {Error} */ (error).message });
}
