// Reads the variables that `serve` and `connectServer` share.

const DEV_SECRET = "dev-secret";

/** @param {string} name */
export const variable = (name) => process.env[name]?.trim() || undefined;

/**
 * Returns the given nodes or those in NODE_URL, and the app's secret. Without either, `nodes` is undefined, which means `trunkline dev`.
 * @template Nodes @param {{ nodes?: Nodes, secret?: string }} options
 */
export function accessOf(options) {
  const nodes = options.nodes ?? variable("NODE_URL")?.split(",").filter((node) => node.trim());
  const secret = options.secret ?? variable("APP_SECRET") ?? (nodes ? undefined : DEV_SECRET);
  if (!secret) throw new TypeError("missing secret: set APP_SECRET to the secret of your app");
  return { nodes, secret };
}
