// A room's process that describes itself. At /grow it takes 512 MiB.
const { spawnSync } = require("node:child_process");
const { readFileSync, writeFileSync } = require("node:fs");

/** @type {Buffer[]} */
const kept = [];

process.on("SIGTERM", () => {
  writeFileSync(`saved-${process.env.TRUNKLINE_ROOM}`, "");
  process.exit();
});

require("node:http")
  .createServer((request, response) => {
    if (request.url?.startsWith("/grow")) kept.push(Buffer.alloc(512 << 20, 1));
    const score = Number(readFileSync("/proc/self/oom_score_adj", "utf8"));
    // Bubblewrap begins like this.
    const canMount = spawnSync("unshare", ["--map-root-user", "--mount", "mount", "-t", "tmpfs", "none", "/mnt"]).status === 0;
    response.end(JSON.stringify({ pid: process.pid, uid: process.getuid?.(), env: JSON.stringify(process.env), score, canMount }));
  })
  .listen(Number(process.env.PORT), "127.0.0.1");
