// The JavaScript twin of stopsBackend in stops_site_test.go.

import { serve } from "../../sdk/js/backend/backend.js";

const [nodes, secret, name, server, finishWithin] = process.argv.slice(2);

/** A streamed body does not block its room. @param {string} method @param {string} path */
async function* relay(method, path) {
  const response = await fetch(server + path, { method });
  yield* response.body ?? [];
}

const backend = serve({ nodes, secret, name, plain: true, store: false, finishWithin: Number(finishWithin) }, {
  request(room, { method, url }) {
    const path = new URL(url).pathname;
    if (path === "/release") room.release();
    const headers = { "content-type": path === "/events" ? "text/event-stream" : "text/plain" };
    return new Response(ReadableStream.from(relay(method, path)), { headers });
  },
  save() {},
});
process.once("SIGTERM", () => backend.close().then(() => process.exit()));
