// The client's substitutes for missing globals, and how it reports errors that are no node's fault.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createRoom, login } from "../../client/client.js";
import { decodeText, quotaError, timeoutSignal, uniqueID } from "../../client/runtime.js";
import { APP, join } from "../fake.js";

/** Removes a property until the test ends. */
function remove(t, object, name) {
  const descriptor = Object.getOwnPropertyDescriptor(object, name);
  delete object[name];
  t.after(() => Object.defineProperty(object, name, descriptor));
}

test("text is decoded without TextDecoder", (t) => {
  remove(t, globalThis, "TextDecoder");
  for (const text of ["", "100% %41 \0", "é€😀 日本語", "aé".repeat(200_000)]) assert.equal(decodeText(Buffer.from(text)), text);
  assert.equal(decodeText(Uint8Array.of(97, 0xff, 98, 0xe2, 0x82, 0xc3, 0xa9, 99, 0x80)), "a\ufffdb\ufffdéc\ufffd");
});

test("IDs differ without crypto", (t) => {
  remove(t, globalThis, "crypto");
  assert.equal(uniqueID().length, 16);
  assert.equal(new Set(Array.from({ length: 1000 }, () => uniqueID().join())).size, 1000);
});

test("a request times out without AbortSignal.timeout", (t) => {
  remove(t, AbortSignal, "timeout");
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const signal = timeoutSignal(5000);
  t.mock.timers.tick(4999);
  assert.ok(!signal.aborted);
  t.mock.timers.tick(1);
  assert.ok(signal.aborted);
});

test("a full queue throws a DOMException where that exists", () => assert.ok(quotaError("full") instanceof DOMException));

const where = { nodes: "http://127.0.0.1:1", app: APP };
const localErrors = {
  "a token with a line break": [() => createRoom({ ...where, token: "a\nb" }), /invalid header value/],
  "a port that is too large": [() => login({ ...where, nodes: "http://127.0.0.1:99999" }), /URL/],
  "a password in the URL": [() => login({ ...where, nodes: "http://ann:secret@127.0.0.1:1" }), /credentials/],
  "a missing fetch": [(t) => (remove(t, globalThis, "fetch"), login(where)), /fetch is not defined/],
};
for (const [name, [call, message]] of Object.entries(localErrors)) {
  test(`${name} is not reported as an unreachable node`, (t) => assert.rejects(call(t), { message }));
}

test("an unreachable node's error has its cause", async (t) => {
  const cause = new TypeError("fetch failed");
  t.mock.method(globalThis, "fetch", () => Promise.reject(cause));
  await assert.rejects(login(where), { message: "http://127.0.0.1:1 cannot be reached", cause });
});

const failedFetches = {
  "an untrusted certificate": [new TypeError("fetch failed", { cause: new Error("self-signed certificate") }), ": self-signed certificate"],
  "a refused connection": [new TypeError("fetch failed", { cause: new Error("connect ECONNREFUSED 127.0.0.1:1") }), " cannot be reached"],
  "a cause that the browser hides": [new TypeError("Failed to fetch"), " cannot be reached, or its certificate is not trusted"],
};
for (const [name, [cause, text]] of Object.entries(failedFetches)) {
  test(`the error for ${name} says no more and no less than the runtime knows`, async (t) => {
    t.mock.method(globalThis, "fetch", () => Promise.reject(cause));
    await assert.rejects(login({ ...where, nodes: "https://one" }), { message: "https://one" + text, cause });
  });
}

test("an invalid URL does not hide the next node", async (t) => {
  t.mock.method(globalThis, "fetch", async () => Response.json({ token: "t" }));
  assert.equal(await login({ ...where, nodes: ["http://127.0.0.1:99999", "http://two"] }), "t");
});

const failures = {
  Node: (socket) => socket.onerror({ message: "too many open files" }),
  "React Native": (socket) => {
    socket.onerror({});
    socket.onclose({ code: 1006, reason: "too many open files" });
  },
};
for (const [runtime, fail] of Object.entries(failures)) {
  test(`the status has the cause that the WebSocket of ${runtime} names`, async (t) => {
    const { node, first, events } = join(t), socket = await first, second = node.socket();
    fail(socket);
    await second;
    assert.deepEqual(events, [["status", "connecting", { code: 1006, reason: "http://one: too many open files", final: false }]]);
  });
}
