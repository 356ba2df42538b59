// Runs a Trunkline node, the backend and Vite. --port sets the page's port, --host opens the page to your network, and --inspect lets a
// debugger attach to the backend. --lag, --jitter and --loss go to the node, which then simulates a bad network.
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmSync, watch } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { createServer } from "vite";

const flag = { type: "boolean" } as const, text = { type: "string" } as const;
const options = { host: flag, port: text, inspect: flag, lag: text, jitter: text, loss: text };
const { host, port = "5173", inspect, ...network } = parseArgs({ options }).values;

const launcher = await import("@trunkline/cli" as string).catch(() => undefined); // a project from `trunkline new` has a copy instead
const copy = `.trunkline/trunkline${process.platform === "win32" ? ".exe" : ""}`;
const program = process.env.TRUNKLINE || launcher?.binaryPath() || (existsSync(copy) ? copy : "trunkline");
const portsFile = `.trunkline/ports-${process.pid}.json`;
const flags = ["--data-dir", ".trunkline/node", "--ports-file", portsFile, "--drain", "0s", "--log-level", "warn"];
for (const [name, value] of Object.entries(network)) flags.push(`--${name}=${value}`);
mkdirSync(".trunkline/rooms", { recursive: true });
const node = spawn(program, ["dev", ...flags], { stdio: ["ignore", "ignore", "inherit"] }).on("exit", (code) => process.exit(code ?? 1));
node.on("error", ({ message }) => {
  console.error(`${message}: install Trunkline (https://github.com/trunkline-edge/trunkline), and add it to PATH or set TRUNKLINE to it`);
  process.exit(1);
});
let backend: ChildProcess | undefined;
process.on("exit", () => [backend?.kill("SIGKILL"), node.kill()]);
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => process.exit());

while (!existsSync(portsFile)) await sleep(50);
const ports: Record<string, string[]> = JSON.parse(readFileSync(portsFile, "utf8")), url = `http://${ports.client[0]}`;
rmSync(portsFile);
Object.assign(process.env, { NODE_URL: url, VITE_NODE_URL: "/node", APP_SECRET: "dev-secret", STORE_DIR: ".trunkline/rooms" });
delete process.env.DATABASE_URL; // it may belong to the deployed game
const toNode = { target: url, ws: true, rewrite: (path: string) => path.slice("/node".length) }; // also for other devices
// Vite cannot forward WebTransport. With `changeOrigin`, the node tells the page its own address for that.
const proxy = { "/node/webtransport.json": { ...toNode, changeOrigin: true }, "/node/": toNode };
const vite = await (await createServer({ clearScreen: false, server: { host, port: Number(port), proxy } })).listen();
console.log(`Play at ${vite.resolvedUrls?.local[0]} in two windows. Trunkline's console is at http://${ports.admin[0]}`);
for (const address of vite.resolvedUrls?.network ?? []) console.log(`Other devices open ${address}`);

const backendArgs = [...inspect ? ["--inspect"] : [], "--import", "tsx", "server/main.ts"];
let onEdit = () => {};
watch("server", { recursive: true }, () => onEdit());
for (;;) {
  const started = Date.now(), edited = new Promise<void>((resolve) => onEdit = resolve).then(() => sleep(100));
  const child = backend = spawn(process.execPath, backendArgs, { stdio: "inherit" });
  console.log(`The backend is process ${child.pid}.`);
  void edited.then(() => child.kill(inspect ? "SIGKILL" : "SIGTERM")); // at a breakpoint, the backend cannot handle SIGTERM
  const code = await new Promise((resolve) => child.on("exit", resolve));
  await (code && Date.now() - started < 3000 ? edited : Promise.race([edited, sleep(1000)])); // a backend that cannot start needs an edit
}
