import { Refusal } from "../../shared/errors.js";
import { checkJSON } from "../../shared/json.js";
/** @import { StandardSchemaV1 } from "@standard-schema/spec" */

/**
 * Returns a schema's output for a client's input, or throws the refusal "invalid-input". With an async schema, it returns a promise.
 * @param {StandardSchemaV1} schema @param {unknown} input @returns {unknown}
 */
export function validate(schema, input) {
  try {
    checkJSON(input, "input"); // a schema may let any key and any depth pass
  } catch (error) {
    throw new Refusal("invalid-input", /** @type {Error} */ (error).message);
  }

  const result = schema["~standard"].validate(input);
  return "then" in result ? result.then(valueOf) : valueOf(result);
}

/** @param {StandardSchemaV1.Result<unknown>} result */
function valueOf(result) {
  if (!result.issues) return result.value;
  const [{ path = [], message }] = result.issues, keys = path.map((part) => String(typeof part === "object" ? part.key : part));
  throw new Refusal("invalid-input", `${["input", ...keys].join(".")}: ${message}`);
}
