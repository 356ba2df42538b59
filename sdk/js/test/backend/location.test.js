import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { directoryBucket, openStore, s3Bucket } from "../../backend/backend.js";
import { checkStore } from "../../backend/store/store.js";

const CHARACTERS = JSON.parse(readFileSync(new URL("../../../store/testdata/hidden_locations.json", import.meta.url), "utf8"));

function temporaryDirectory(t) {
  const dir = mkdtempSync(join(tmpdir(), "trunkline-"));
  t.after(() => rmSync(dir, { recursive: true }));
  return dir;
}

test("a new store is refused at a location with a hidden character, and one with a room opens", async (t) => {
  for (const [location, character] of Object.entries(CHARACTERS)) {
    const dir = join(temporaryDirectory(t), location), bucket = directoryBucket(dir);
    mkdirSync(dir, { recursive: true });
    if (character) {
      await assert.rejects(checkStore(bucket), (error) => error.message.includes(`has the invisible character ${character}`));
      await openStore(bucket, "1", 1n);
    }
    await checkStore(bucket);
  }
});

test("a store without rooms opens at a location with a hidden character", async (t) => {
  const old = join(temporaryDirectory(t), "rooms"), bucket = directoryBucket(`${old}\r`);
  await assert.rejects(checkStore(bucket), /U\+000D/); // although the directory is missing too
  mkdirSync(old);
  const id = await checkStore(directoryBucket(old));
  renameSync(old, `${old}\r`);
  assert.equal(await checkStore(bucket), id);
});

test("an S3 bucket writes nothing below a new prefix with a hidden character", async (t) => {
  t.mock.method(globalThis, "fetch", async (url, { method }) => {
    assert.equal(method, "GET");
    return url.search ? new Response("<ListBucketResult/>") : new Response("<Error><Code>NoSuchKey</Code></Error>", { status: 404 });
  });
  await assert.rejects(checkStore(s3Bucket({ url: "http://127.0.0.1/b", prefix: "chess\r", accessKey: "a", secretKey: "s" })), /U\+000D/);
});
