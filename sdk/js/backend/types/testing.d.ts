/// <reference types="node" preserve="true" />
export { startApp } from "./kit-app.js";
export type TestApp<RoomData = any> = import("./kit-app.js").TestApp<RoomData>;
export type Access = import("./kit-app.js").Access;
export type KitOptions = import("./kit-app.js").KitOptions;
export type TestContext = import("./kit-app.js").TestContext;
export type TestOptions = import("./kit-app.js").TestOptions;
export type User = import("./kit-app.js").User;
export type Player = import("./kit-player.js").Player;
export type PlayerEvents = import("./kit-player.js").PlayerEvents;
export type Bucket = import("./store.js").Bucket;
/**
 * Rejects with an error that names each rule that a bucket breaks. It works in new folders named test-*, and deletes their files.
 * It cannot test that a file survives a crash of the storage.
 * @param {Bucket} first @param {Bucket} second another instance on the same storage, as another backend would have
 */
export declare function testBucket(first: Bucket, second: Bucket): Promise<void>;
