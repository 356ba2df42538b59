// Finds the program `trunkline`. Each platform has a package of its own, and only the one whose `os` and `cpu` fit is installed.

import { createRequire } from "node:module";

const require = createRequire(import.meta.url);

/**
 * Returns the value of TRUNKLINE if that is set, or else the path of the program in this platform's package. Throws if there is no such
 * package, or if it is not installed.
 * @returns {string}
 */
export function binaryPath() {
  if (process.env.TRUNKLINE) return process.env.TRUNKLINE;

  const platform = `${process.platform}-${process.arch}`;
  const name = `@trunkline/cli-${platform}`;
  const { optionalDependencies = {} } = /** @type {{ optionalDependencies?: Record<string, string> }} */ (require("./package.json"));
  if (!optionalDependencies[name]) {
    throw new Error(`@trunkline/cli has no program for ${platform}. Build Trunkline with Go, and set TRUNKLINE to the program's path.`);
  }

  try {
    return require.resolve(`${name}/${process.platform === "win32" ? "trunkline.exe" : "trunkline"}`);
  } catch (cause) {
    throw new Error(explainMissing(name, `trunkline-cli-${platform}-${optionalDependencies[name]}.tgz`), { cause });
  }
}

/** @param {string} name @param {string} tarball */
function explainMissing(name, tarball) {
  return `the package ${name}, which has the program for this system, is not installed.
It is an optional dependency of @trunkline/cli, so install without --omit=optional or --no-optional.
If node_modules or the lock file comes from another system, delete both and install again.
If you have installed @trunkline/cli from a tarball, also install ${tarball} with --save-optional.
Or set TRUNKLINE to the path of the program.`;
}
