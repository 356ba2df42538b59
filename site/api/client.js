/**
 * The package `@trunkline/client` connects browsers and Node to rooms. Import `auto` from `@trunkline/client/auto`, `identify` from
 * `@trunkline/client/identity`, and `useRoom` from `@trunkline/client/react`.
 * @module
 */

export * from "../../sdk/js/client/client.js";
export * from "../../sdk/js/client/auto.js";
export * from "../../sdk/js/client/identity.js";
export * from "../../sdk/js/client/react.js";
