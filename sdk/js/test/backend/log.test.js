import assert from "node:assert/strict";
import { test } from "node:test";
import { format } from "node:util";
import { safeLog } from "../../backend/log.js";

function logged(...parts) {
  let received;
  safeLog({ error: (...args) => received = args }).error(...parts);
  return received;
}

test("a log message is never a format string", () => {
  for (const message of ["100%fun", "caf%c3%a9", "%%s%"]) {
    assert.equal(format(...logged(message)), message);
    assert.equal(format(...logged(message, "thrown")), `${message} thrown`);
  }
});

test("a logger receives an ordinary exception itself", () => {
  const { proxy, revoke } = Proxy.revocable({}, {}), error = new TypeError("a bug", { cause: proxy });
  revoke();
  error.self = error;
  assert.equal(logged("failed:", error)[1], error);
});

test("a client's text cannot forge a line from a message or an exception", () => {
  const text = "$&\x1b[2J\u202e\r\nFORGED\n    at FORGED", error = Object.freeze(new Error(text));
  const thrown = [
    text, error, { error }, new Error("outer", { cause: error }), new AggregateError([error]), new DOMException(text),
    Object.assign(new Error("outer"), { [text]: text }),
  ];
  for (const value of thrown) {
    const output = format(...logged(text, value));
    assert.doesNotMatch(output, /[^\n -~]|^\s*(at )?FORGED/m);
    assert.match(format(...logged("failed:", value)), /FORGED/);
  }
  assert.match(logged("failed:", error)[1].stack, /\n {4}at .*log\.test\.js/);
});

test("a multi-line error keeps its class, its members and its lines", () => {
  class CodedError extends Error {
    #code = 7;
    get code() {
      return this.#code;
    }
    toJSON() {
      return { code: this.#code };
    }
  }
  const [, copy] = logged("failed:", new CodedError("first\nsecond"));
  assert.ok(copy instanceof CodedError);
  assert.deepEqual([copy.code, JSON.stringify(copy)], [7, '{"code":7}']);
  assert.match(format(copy), /first\n {4}\| second\n {4}at /);
});
