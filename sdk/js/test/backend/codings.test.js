import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { brotliCompressSync, deflateSync, gzipSync } from "node:zlib";

const PLAIN = Buffer.from("hello"), ZIPPED = gzipSync(PLAIN);
const BODIES = {
  "gzip": ZIPPED, "GZIP": ZIPPED, "x-gzip": ZIPPED, "deflate": deflateSync(PLAIN), "br": brotliCompressSync(PLAIN),
  "zstd": Buffer.from("28b52ffd200529000068656c6c6f", "hex"), "gzip, br": brotliCompressSync(ZIPPED), "gzip, unknown": ZIPPED,
  "identity, gzip": ZIPPED,
};
const SCRIPT = fileURLToPath(new URL("../testdata/pass-fetch.js", import.meta.url));

// `make runtimes` names a folder with Bun and Deno.
const folder = process.env.TRUNKLINE_RUNTIMES;
const runtimes = folder
  ? { "Bun": [`${folder}/bun`], "Deno": [`${folder}/deno`, "run", "--allow-net", "--allow-env"] }
  : { Node: [process.execPath] };

function serve(request, response) {
  const [coding, range] = decodeURIComponent(request.url.slice(1)).split("?"), body = BODIES[coding];
  if (range) response.setHeader("content-range", `bytes 0-${body.length - 1}/${body.length}`);
  response.writeHead(range ? 206 : 200, { "content-encoding": coding, "content-length": body.length }).end(body);
}

for (const [name, [program, ...flags]] of Object.entries(runtimes)) {
  test(`a fetched body agrees with its headers on ${name}`, async (t) => {
    const server = createServer(serve).listen(0, "127.0.0.1");
    t.after(() => server.close().closeAllConnections());
    await once(server, "listening");
    const paths = [...Object.keys(BODIES), "gzip?range"], urls = paths.map((path) => `http://127.0.0.1:${server.address().port}/${path}`);
    const { stdout } = await promisify(execFile)(program, [...flags, SCRIPT, ...urls], { env: { ...process.env, DENO_NO_UPDATE_CHECK: "1" } });
    const corrupted = paths.filter((_, i) => {
      const { headers, body } = JSON.parse(stdout.split("\n")[i]);
      const expected = BODIES[/content-encoding: (.*)/.exec(headers)?.[1]] ?? PLAIN;
      const length = Number(/content-length: (.*)/.exec(headers)?.[1] ?? expected.length);
      return body !== expected.toString("hex") || length !== expected.length;
    });
    assert.deepEqual(corrupted, []);
  });
}
