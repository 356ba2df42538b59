// Checks the types of all JavaScript in the repository, except tests and the files in unchecked.js. `npm run check` runs this file.

import { PACKAGES, inSDK, tsc } from "./generate.js";
import { unchecked } from "./unchecked.js";

// tsc also checks an excluded file if another one imports it, so the messages about such files are dropped here.
const isChecked = (/** @type {string} */ message) => !unchecked.some((file) => message.startsWith(file + "("));

const messages = [
  ...PACKAGES.flatMap((name) => tsc("-p", inSDK(name))),
  ...[inSDK(), inSDK("../../site")].flatMap((project) => tsc("-p", project)).filter(isChecked),
];
for (const message of messages) console.error(message);
process.exitCode = messages.length ? 1 : 0;
