import { existsSync } from "node:fs";

export const missingProgram = "install Trunkline (https://github.com/trunkline-edge/trunkline), and add it to PATH or set TRUNKLINE to it";

/** Returns the path of the program `trunkline`: the variable TRUNKLINE, or else the npm package's, the project's copy or that in PATH. */
export async function findProgram(): Promise<string> {
  const launcher = await import("@trunkline/cli" as string).catch(() => undefined);
  const copy = `.trunkline/trunkline${process.platform === "win32" ? ".exe" : ""}`;
  return process.env.TRUNKLINE || launcher?.binaryPath() || (existsSync(copy) ? copy : "trunkline");
}
