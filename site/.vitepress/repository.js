import { fileURLToPath } from "node:url";

/** The root folder of this clone. */
export const ROOT = fileURLToPath(new URL("../..", import.meta.url));

export const REPOSITORY = "https://github.com/trunkline-edge/trunkline";

/** Returns the address of a file or folder on GitHub. A release sets SITE_REF to its tag. @param {string} path from the root */
export const onGitHub = (path) => `${REPOSITORY}/blob/${process.env.SITE_REF ?? "main"}/${path}`;
