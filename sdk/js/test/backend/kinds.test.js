import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { fetchRoom, readRoom, serve } from "../../backend/backend.js";
import { memoryBucket } from "../../backend/testing/backend.js";
import { App, LONG_GRACE, startNode, until } from "../node.js";

const node = await startNode(LONG_GRACE);

/** Returns handlers that tell each caller who has served it. */
const labeled = (label) => ({
  create: (room, user, data) => room.data = String(data),
  load: (room) => room.data = String(room.saved ?? ""),
  save: (room) => room.data,
  join: (room, session) => session.send(`${label} ${room.kind} ${room.data}`),
  request(room, request) {
    if (request.method === "DELETE") room.release();
    return new Response(`${label} ${room.kind} ${room.data}`);
  },
});

async function ask(app, room, method = "GET") {
  const response = await fetchRoom({ url: `http://${node.client}`, secret: app.secret }, room, "", { method });
  return response.ok ? response.text() : `${response.status} ${await response.text()}`;
}

describe("kinds", { concurrency: true }, () => {
  test("a name or a create selects the kind, which survives a release", async (t) => {
    const app = new App(t, node), store = memoryBucket();
    const backend = app.serve({ ...labeled("other"), kinds: { lobby: labeled("L"), match: labeled("M") } }, { store });
    await backend.ready;
    const names = ["lobby", "match:4:2", "matches:1", "constructor:1"];
    assert.deepEqual(await Promise.all(names.map((name) => ask(app, name))), ["L lobby ", "M match ", "other  ", "other  "]);
    for (const [data, answer] of [["match", "M match "], ['match:{"a":1}', 'M match {"a":1}'], ['{"a":1}', 'other  {"a":1}']]) {
      const id = await app.create(data);
      assert.equal(await ask(app, id, "DELETE"), answer);
      await until(() => !backend.rooms.some((room) => room.id === id));
      assert.equal(await ask(app, id), answer);
      assert.equal((await readRoom(store, id)).kind, answer[0] === "M" ? "match" : undefined);
    }
  });

  test("a post to a new kind waits until a backend declares it", async (t) => {
    const app = new App(t, node), store = memoryBucket();
    const match = { ...labeled("M"), request: (room) => new Response(String(room.post("profile:ann", "won"))) };
    const profile = { ...labeled("P"), post: (room, data) => room.data += data };
    const old = app.serve({ kinds: { match } }, { store });
    await old.ready;
    await ask(app, "match:1");
    await until(() => /cannot post to "profile:ann", retrying.*unknown kind/.test(app.log));
    await app.serve({ kinds: { match, profile } }, { store }).ready;
    await old.close();
    await until(async () => await ask(app, "profile:ann") === "P profile won");
  });

  test("an unknown kind is refused with its name, and nothing is stored", async (t) => {
    const app = new App(t, node), store = memoryBucket(), folders = new Set();
    const create = (folder, ...file) => folders.add(folder) && store.create(folder, ...file);
    await app.serve({ kinds: { lobby: labeled("L") } }, { store: { ...store, create } }).ready;
    const client = app.connect("<b>:1");
    await until(() => client.why);
    assert.equal(client.why.code, 4000);
    assert.match(client.why.reason, /^unknown kind of room "\?b\?"/);
    assert.match(await ask(app, "mtach:1"), /^404 .*unknown kind of room .*mtach/s);
    assert.deepEqual([...folders], ["store"]);
  });

  test("a room without a store keeps its kind through a move, with or without players", async (t) => {
    const app = new App(t, node), kinds = { match: labeled("M") };
    const backends = [app.serve({ kinds }), app.serve({ kinds })];
    await Promise.all(backends.map((backend) => backend.ready));
    const client = app.connect("match:1");
    await until(() => client.received.length);
    const { id } = backends.flatMap((backend) => backend.rooms)[0], url = `http://${node.admin}/v1/rooms/${id}/move?app=${app.id}`;
    const move = () => until(async () => {
      const { error } = await (await fetch(url, { method: "POST", headers: { "content-type": "application/json" } })).json();
      if (error?.code !== "not_yet") assert.equal(error, undefined);
      return !error;
    });
    await move();
    await until(() => client.received.length === 2);
    assert.deepEqual(client.received, ["M match ", "M match "]);
    await client.close();
    await move();
    assert.equal(await ask(app, "match:1"), "M match ");
  });

  test("serve rejects a wrong declaration", () => {
    const save = () => "", options = { nodes: node.tunnel, secret: "s", store: memoryBucket() };
    for (const [handlers, error] of [
      [{ kinds: [{ save }] }, /invalid kinds/],
      [{ kinds: new Map() }, /invalid kinds/],
      [{ kinds: { "a:b": { save } } }, /invalid kind "a:b"/],
      [{ kinds: { ["a".repeat(33)]: { save } } }, /invalid kind/],
      [{ kinds: { a: undefined } }, /kind a has no handlers/],
      [{ kinds: { a: { save, kinds: {} } } }, /kinds of its own/],
      [{ kinds: { a: { save, joins() {} } } }, /unknown handler of the kind a: joins/],
      [{ kinds: { a: { save }, b: {} } }, /kind b has no handler save/],
      [{ kinds: { a: { save } }, error() {} }, /beside kinds have no save/],
    ]) assert.throws(() => serve(options, handlers), error);
  });

  test("save needs a store, or store: false", async () => {
    const save = () => "", options = { nodes: node.tunnel, secret: "s", plain: true };
    for (const handlers of [{ save }, { kinds: { a: { save }, b: {} } }]) {
      for (const store of [undefined, null, ""]) assert.throws(() => serve({ ...options, store }, handlers), /missing store/);
      await serve({ ...options, store: false }, handlers).close();
    }
  });
});
