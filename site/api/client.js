/**
 * The package `@trunkline/client` connects browsers and Node to rooms. Import `auto` from `@trunkline/client/auto`, `guestTokens` from
 * `@trunkline/client/guest`, and `useRoom` from `@trunkline/client/react`.
 * @module
 */

export * from "../../sdk/js/client/client.js";
export * from "../../sdk/js/client/auto.js";
export * from "../../sdk/js/client/guest.js";
export * from "../../sdk/js/client/react.js";
