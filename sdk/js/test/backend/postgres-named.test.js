import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { test } from "node:test";
import { queryNamed } from "../../backend/store/postgres-named.js";

test("a connection that dies as it is checked out fails the statement, and not the process", async () => {
  const died = new Error("terminating connection"), released = [];
  class Client extends EventEmitter {
    processID = 1;
    query() { return Promise.reject(died); }
    release(error) { released.push(error); }
  }
  class Pool extends EventEmitter {
    idleCount = 0;
    query() { assert.fail("the statement must not run again"); }
    connect(done) {
      const client = new Client();
      done?.(undefined, client);
      client.emit("error", died); // it throws without a listener
    }
  }
  await assert.rejects(queryNamed(new Pool(), "SELECT 1", []), died);
  assert.deepEqual(released, [died]);
});
