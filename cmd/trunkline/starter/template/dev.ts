// Runs a Trunkline node, the backend and Vite. PORT sets the page's port, and variables such as TRUNKLINE_CLIENT_ADDR set the node's.
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmSync, watch } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { createServer } from "vite";

const copy = `.trunkline/trunkline${process.platform === "win32" ? ".exe" : ""}`, portsFile = `.trunkline/ports-${process.pid}.json`;
const program = process.env.TRUNKLINE ?? (existsSync(copy) ? copy : "trunkline");
const flags = ["--data-dir", ".trunkline/node", "--ports-file", portsFile, "--drain", "0s", "--log-level", "warn"];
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
Object.assign(process.env, { NODE_URL: url, VITE_NODE_URL: url, APP_SECRET: "dev-secret", STORE_DIR: ".trunkline/rooms" });
const vite = await (await createServer({ clearScreen: false })).listen();
console.log(`Play at ${vite.resolvedUrls?.local[0]} in two windows. Trunkline's console is at http://${ports.admin[0]}`);

let onEdit = () => {};
watch("server", { recursive: true }, () => onEdit());
for (;;) {
  const started = Date.now(), edited = new Promise<void>((resolve) => onEdit = resolve).then(() => sleep(100));
  const child = backend = spawn(process.execPath, ["--import", "tsx", "server/main.ts"], { stdio: "inherit" });
  console.log(`The backend is process ${child.pid}.`);
  void edited.then(() => child.kill());
  const code = await new Promise((resolve) => child.on("exit", resolve));
  await (code && Date.now() - started < 3000 ? edited : Promise.race([edited, sleep(1000)])); // a backend that cannot start needs an edit
}
