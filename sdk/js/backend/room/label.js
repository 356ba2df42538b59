/** The characters that JSON does not escape, although they can break a line, control a terminal or reverse the text. */
const UNSAFE = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/**
 * Describes a room for the log, such as `"bag:ann" (2k47s1we1hbkl)`. Clients choose the name, so it is quoted.
 * @param {string} id @param {string} name is empty if only the ID is known
 */
export function labelOf(id, name) {
  if (!name || name === id) return id;

  const quoted = JSON.stringify(name).replace(UNSAFE, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`);
  return `${quoted} (${id})`;
}
