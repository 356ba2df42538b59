import assert from "node:assert/strict";
import { once } from "node:events";
import { type RequestListener, createServer } from "node:http";
import type { TestContext } from "node:test";

/** Serves an app on a free port until the test ends, and returns its URL. */
export async function listen(t: TestContext, app: RequestListener) {
  const server = createServer(app).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  const address = server.address();
  assert.ok(address && typeof address === "object");
  return `http://127.0.0.1:${address.port}`;
}
