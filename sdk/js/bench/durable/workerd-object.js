// The room as a Durable Object. workerd holds each reply back until its writes are synced.

import { hit, newItems } from "./workload.js";

export class Game {
  /** @param {any} context */
  constructor(context) {
    this.kv = context.storage.kv;
  }

  /** @param {Request} request */
  fetch(request) {
    const { kv } = this, query = new URL(request.url).searchParams, keyPerItem = query.get("keyPerItem") === "true";
    const state = { count: 0, items: newItems(Number(query.get("items"))) };
    if (keyPerItem) for (const item of state.items) kv.put(`item${item.id}`, item);

    const { 0: client, 1: server } = new (/** @type {any} */ (globalThis).WebSocketPair)();
    server.accept();
    server.addEventListener("message", (/** @type {{ data: string }} */ { data }) => {
      const { id } = JSON.parse(data), count = hit(state, id);
      if (keyPerItem) {
        kv.put(`item${id}`, state.items[id]);
        kv.put("count", count);
      } else {
        kv.put("state", JSON.stringify(state));
      }
      server.send(JSON.stringify({ count }));
    });
    return new Response(null, /** @type {ResponseInit} */ ({ status: 101, webSocket: client }));
  }
}

export default {
  /** @param {Request} request @param {any} bindings */
  fetch: (request, { GAMES }) => GAMES.getByName(new URL(request.url).pathname).fetch(request),
};
