// Replaces this process's globals with those of React Native on Hermes, at their poorest since version 0.75. `fetch` and
// `AbortController` are the packages that it installs; newer versions have a fuller `AbortController`. The classes here stand in
// for those that need a device.

import http from "node:http";
import { createRequire } from "node:module";
import { runInNewContext } from "node:vm";
import NodeSocket from "ws";

const require = createRequire(import.meta.url);

/** Has no `bufferedAmount`, receives only ArrayBuffers, and follows an error with a close. */
class WebSocket {
  constructor(url, protocol) {
    this.socket = new NodeSocket(url, protocol);
    this.socket.on("open", () => this.onopen({}));
    this.socket.on("message", (data) => this.onmessage({ data: Uint8Array.from(data).buffer }));
    this.socket.on("error", () => this.onerror({}));
    this.socket.on("close", (code, reason) => this.onclose({ code, reason: String(reason) }));
    sockets.push(this.socket);
  }

  send(data) {
    this.socket.send(data);
  }

  close() {
    this.socket.close(1000);
  }
}

/** The connections beneath all WebSockets so far. */
export const sockets = [];

/** What `fetch` uses. It cannot stream, and refuses a body without a type, as Android does. */
class XMLHttpRequest {
  headers = {};

  open(method, url) {
    Object.assign(this, { method, url });
  }

  setRequestHeader(name, value) {
    this.headers[name.toLowerCase()] = value;
  }

  getAllResponseHeaders() {
    return "";
  }

  send(body) {
    if (body !== null && !this.headers["content-type"]) return this.onerror();
    this.request = http.request(this.url, { method: this.method, headers: this.headers }, async (response) => {
      this.status = response.statusCode;
      this.responseText = String(Buffer.concat(await response.toArray()));
      this.onload();
    });
    this.request.on("error", () => this.onerror());
    this.request.end(body === null ? undefined : Buffer.from(body));
  }

  abort() {
    this.request.destroy();
  }
}

/** Unlike the standard's, it takes `undefined` for text. */
class TextEncoder {
  encode(text) {
    return Uint8Array.from(Buffer.from(String(text)));
  }
}

class URL {
  get protocol() {
    throw new Error("URL.protocol is not implemented");
  }
}

const ofTheLanguage = runInNewContext("Object.getOwnPropertyNames(globalThis)");
const ofReactNative = "global console performance atob btoa queueMicrotask setTimeout clearTimeout setInterval clearInterval setImmediate";
const ofTheStandIns = "Buffer process";
const kept = [...ofTheLanguage, ...ofReactNative.split(" "), ...ofTheStandIns.split(" ")];
for (const name of Object.getOwnPropertyNames(globalThis)) {
  if (!kept.includes(name)) delete globalThis[name];
}

const { AbortController, AbortSignal } = require("abort-controller/dist/abort-controller");
const navigator = { product: "ReactNative" };
Object.assign(globalThis, { window: globalThis, self: globalThis, navigator, AbortController, AbortSignal, TextEncoder, URL, WebSocket, XMLHttpRequest });
require("whatwg-fetch");
