// Runs Verdaccio on a free port of loopback, and prints its URL.
//
//   node registry.js FOLDER
//
// It gets other projects' packages from the registry in the variable UPLINK, but never asks that one for Trunkline's own names.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { runServer } from "verdaccio";

const folder = process.argv[2];
const own = { access: "$all", publish: "$all" };
const config = join(folder, "config.yaml");
writeFileSync(config, JSON.stringify({
  storage: join(folder, "storage"),
  auth: { htpasswd: { file: join(folder, "htpasswd") } },
  uplinks: { configured: { url: process.env.UPLINK, maxage: "1h", timeout: "120s" } },
  packages: { "@trunkline/*": own, "create-trunkline": own, "trunkline": own, "**": { access: "$all", proxy: "configured" } },
  max_body_size: "100mb",
  web: { enable: false },
  log: { type: "stdout", format: "pretty", level: "error" },
}));
const server = await runServer(config);
server.listen(0, "127.0.0.1", () => console.log(`The registry is at http://127.0.0.1:${server.address().port}/`));
