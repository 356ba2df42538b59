import { escapeControls } from "../log.js";

/**
 * Describes a room for the log, such as `"bag:ann" (2k47s1we1hbkl)`. Clients choose the name, so it is quoted.
 * @param {string} id @param {string} name is empty if only the ID is known
 */
export function labelOf(id, name) {
  if (!name || name === id) return id;
  return `${escapeControls(JSON.stringify(name))} (${id})`;
}
