// Connections that end at the moment when their TLS handshake does. A failure here is a SIGSEGV of the test's process.

import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { Dialer, parseAddress } from "../../backend/network/dial.js";
import { identityCheckFor } from "../../backend/network/identity.js";
import { startNode } from "../node.js";

const node = await startNode();
const target = parseAddress(node.tunnel.replace("127.0.0.1", "localhost"));

test("a dial can be canceled as soon as it has succeeded", async () => {
  for (const learned of [undefined, node.tunnel]) {
    const dial = new AbortController();
    const { socket } = await new Dialer({ ca: node.ca }, false).dial(target, learned, dial.signal);
    dial.abort(new Error("another node was faster"));
    await assert.rejects(once(socket, "close"), /another node was faster/);
  }
});

test("a dial can be canceled as soon as it has failed", async () => {
  const dial = new AbortController();
  const failure = await new Dialer({}, false).dial(target, undefined, dial.signal).catch((error) => {
    dial.abort();
    return error;
  });
  assert.match(failure.message, /certificate/);
});

test("an IP address is verified against the certificate, without its zone", async () => {
  const { socket } = await new Dialer({ ca: node.ca }, false).dial(parseAddress(node.tunnel), undefined, new AbortController().signal);
  const cert = socket.getPeerCertificate();
  socket.destroy();
  assert.deepEqual(["::1", "::1%lo", "127.0.0.1"].map((host) => identityCheckFor(host)("", cert)), [undefined, undefined, undefined]);
  assert.equal(identityCheckFor("fd00::2")("localhost", cert).code, "ERR_TLS_CERT_ALTNAME_INVALID");
});
