/**
 * The package `@trunkline/backend` hosts rooms in a Node process. Import `startApp` and `testBucket` from `@trunkline/backend/testing`.
 * @module
 */

export * from "../../sdk/js/backend/backend.js";
export { startApp, testBucket } from "../../sdk/js/backend/testing.js";

// The signatures name these classes and types, but the package does not export them as values.
export { TestApp } from "../../sdk/js/backend/kit-app.js";
export { Player } from "../../sdk/js/backend/kit-player.js";
export { Writer } from "../../sdk/js/backend/store.js";
/** @typedef {import("../../sdk/js/backend/fetch.js").AppAccess} AppAccess */
/** @typedef {import("../../sdk/js/backend/checks.js").Data} Data */
/** @typedef {import("../../sdk/js/backend/postgres.js").PostgresOptions} PostgresOptions */
/** @typedef {import("../../sdk/js/backend/postgres.js").PostgresPool} PostgresPool */
/** @typedef {import("../../sdk/js/backend/store.js").ReadOnlyBucket} ReadOnlyBucket */
/** @typedef {import("../../sdk/js/backend/s3.js").S3Options} S3Options */
/** @typedef {import("../../sdk/js/backend/store.js").State} State */
/** @typedef {import("../../sdk/js/backend/kit-app.js").Access} Access */
/** @typedef {import("../../sdk/js/backend/kit-app.js").KitOptions} KitOptions */
/** @typedef {import("../../sdk/js/backend/kit-app.js").TestContext} TestContext */
/** @typedef {import("../../sdk/js/backend/kit-app.js").TestOptions} TestOptions */
/** @typedef {import("../../sdk/js/backend/kit-app.js").User} User */
/** @typedef {import("../../sdk/js/backend/token.js").UserToken} UserToken */
