/**
 * The package `@trunkline/backend` hosts rooms in a Node process. Import `startApp`, `testBucket` and the types of their arguments and results
 * from `@trunkline/backend/testing`.
 * @module
 */

export * from "../../sdk/js/backend/backend.js";
export { startApp, testBucket } from "../../sdk/js/backend/testing.js";

// The package exports these only as types.
export { TestApp } from "../../sdk/js/backend/testing/app.js";
export { Player } from "../../sdk/js/backend/testing/player.js";
/** @typedef {import("../../sdk/js/backend/testing/app.js").Access} Access */
/** @typedef {import("../../sdk/js/backend/testing/app.js").KitOptions} KitOptions */
/** @typedef {import("../../sdk/js/backend/testing/player.js").PlayerEvents} PlayerEvents */
/** @typedef {import("../../sdk/js/backend/testing/app.js").TestContext} TestContext */
/** @typedef {import("../../sdk/js/backend/testing/app.js").TestOptions} TestOptions */
/** @typedef {import("../../sdk/js/backend/testing/app.js").User} User */
