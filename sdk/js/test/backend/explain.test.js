import assert from "node:assert/strict";
import { test } from "node:test";
import { explain } from "../../backend/network/explain.js";

test("only an error at a local address without wss:// advises trunkline dev", () => {
  for (const [address, advisesDev] of [
    ["localhost:7147", true], ["[::1]:7147", true], ["ws://127.0.0.1:8080", true],
    ["wss://localhost", false], ["wss://edge.example.com", false], ["edge.example.com:7147", false], ["localhost.example.com:7147", false],
  ]) {
    for (const code of ["ECONNREFUSED", "ENOTFOUND", "SELF_SIGNED_CERT_IN_CHAIN"]) {
      assert.equal(explain(Object.assign(new Error("failed"), { code }), address, false).includes("trunkline dev"), advisesDev, `${address} ${code}`);
    }
  }
});
