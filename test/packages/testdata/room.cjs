// A room's process that describes itself. At /grow it takes 512 MiB.
const { spawnSync } = require("node:child_process");
const { closeSync, openSync, readFileSync, writeFileSync } = require("node:fs");

/** @type {Buffer[]} */
const kept = [];

process.on("SIGTERM", () => {
  writeFileSync(`saved-${process.env.TRUNKLINE_ROOM}`, "");
  process.exit();
});

/** Returns the files with the agent's secret that this process can open. Its parent is a supervisor, whose parent is the agent. */
function findReadableSecrets() {
  const agent = /^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${process.ppid}/status`, "utf8"))?.[1];
  const files = ["/etc/trunkline/agents/game.secret", "/run/credentials/trunkline-agent@game.service/secret"];
  return [...files, `/proc/${agent}/fd/0`, `/proc/${agent}/mem`].filter((file) => {
    try {
      closeSync(openSync(file, "r"));
      return true;
    } catch {
      return false;
    }
  });
}

require("node:http")
  .createServer((request, response) => {
    if (request.url?.startsWith("/grow")) kept.push(Buffer.alloc(512 << 20, 1));
    const score = Number(readFileSync("/proc/self/oom_score_adj", "utf8"));
    // Bubblewrap begins like this.
    const canMount = spawnSync("unshare", ["--map-root-user", "--mount", "mount", "-t", "tmpfs", "none", "/mnt"]).status === 0;
    const readable = findReadableSecrets();
    response.end(JSON.stringify({ pid: process.pid, uid: process.getuid?.(), env: JSON.stringify(process.env), score, canMount, readable }));
  })
  .listen(Number(process.env.PORT), "127.0.0.1");
