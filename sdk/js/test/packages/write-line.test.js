import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import process from "node:process";
import { text } from "node:stream/consumers";
import { test } from "node:test";

test("a test's program loses no line while its reader is behind", async () => {
  const program = `import { writeLine } from ${JSON.stringify(new URL("../../../../test/harness/write-line.mjs", import.meta.url))};
    console.log("first"); // makes the pipe non-blocking
    writeLine("x".repeat(4_000_000));
    writeLine("last");`;
  const child = spawn(process.execPath, ["--input-type=module", "--eval", program], { stdio: ["ignore", "pipe", "inherit"] });
  const [output, [status]] = await Promise.all([text(child.stdout), once(child, "exit")]);
  assert.deepEqual([status, output.split("\n").map((line) => line.length)], [0, [5, 4_000_000, 4, 0]]);
});
