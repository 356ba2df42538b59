/// <reference types="node" preserve="true" />
export { startApp } from "./testing/app.js";
export type TestApp<RoomData = any> = import("./testing/app.js").TestApp<RoomData>;
export type Access = import("./testing/app.js").Access;
export type KitOptions = import("./testing/app.js").KitOptions;
export type TestContext = import("./testing/app.js").TestContext;
export type TestOptions = import("./testing/app.js").TestOptions;
export type User = import("./testing/app.js").User;
export type Player = import("./testing/player.js").Player;
export type PlayerEvents = import("./testing/player.js").PlayerEvents;
export type Bucket = import("./store/store.js").Bucket;
/**
 * Tests a bucket against all rules that a store relies on, and rejects with an error that names each broken one. It works in new folders
 * named test-*, and deletes their files. It cannot test that a file survives a crash of the storage.
 * @param {Bucket} first @param {Bucket} second another instance on the same storage, as another backend would have
 */
export declare function testBucket(first: Bucket, second: Bucket): Promise<void>;
