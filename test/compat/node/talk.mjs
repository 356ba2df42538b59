// The scripts in this directory read commands from stdin and write events to stdout, one JSON object per line.

import readline from "node:readline";

/** Sends an event to the test. */
export function emit(event, fields = {}) {
  process.stdout.write(JSON.stringify({ event, ...fields }) + "\n");
}

/** Runs the test's commands in order until stdin ends. {"do": name, ...} calls actions[name]. */
export function runCommands(actions) {
  const lines = readline.createInterface({ input: process.stdin });
  let before = Promise.resolve();
  lines.on("line", (line) => {
    const command = JSON.parse(line);
    before = before.then(async () => {
      try {
        const result = await actions[command.do](command);
        emit("done", { did: command.do, ...result });
      } catch (err) {
        emit("failed", { did: command.do, error: String(err?.message ?? err) });
      }
    });
  });
  lines.on("close", () => process.exit(0));
}

export const hex = (bytes) => Buffer.from(bytes).toString("hex");
export const unhex = (text) => new Uint8Array(Buffer.from(text, "hex"));
