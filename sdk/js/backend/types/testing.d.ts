/// <reference types="node" preserve="true" />
export { startApp } from "./kit-app.js";
export type TestApp<RoomData = any> = import("./kit-app.js").TestApp<RoomData>;
export type Player = import("./kit-player.js").Player;
export type Bucket = import("./store.js").Bucket;
/**
 * Rejects with an error that names each rule that a bucket breaks. It works in new folders named test-*, and deletes their files.
 * It cannot test that a file survives a crash of the storage.
 * @param {Bucket} first @param {Bucket} second another instance on the same storage, as another backend would have
 */
export declare function testBucket(first: Bucket, second: Bucket): Promise<void>;
