// The typed room of typed_test.go. The backend kills itself "before" or "after" a commit if the store's directory has a file of that name.

import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { directoryBucket } from "../../sdk/js/backend/backend.js";
import { Room, call, event, refuse, serve } from "../../sdk/js/rooms/server/rooms.js";

const [nodes, secret, dir] = process.argv.slice(2), bucket = directoryBucket(dir);
const text = { "~standard": { validate: (value) => typeof value === "string" ? { value } : { issues: [{ message: "no text" }] } } };

function crashAt(point) {
  if (!existsSync(join(dir, point))) return;
  rmSync(join(dir, point));
  process.kill(process.pid, "SIGKILL");
}

async function create(folder, name, data) {
  const isCommit = data.includes('{"typedRoom":');
  if (isCommit) crashAt("before");
  const created = await bucket.create(folder, name, data);
  if (isCommit) crashAt("after");
  return created;
}

class Bag extends Room {
  version = 3;
  state = { items: [], stamps: {}, secret: "hidden" };
  view() { return { items: this.state.items, stamps: this.state.stamps }; }
  join() { if (this.user !== this.id) return refuse("not-your-bag"); }

  /** Its result is random, so a second run would show. */
  add = call(text, (item) => {
    this.state.items.push(item);
    return this.state.stamps[item] = crypto.randomUUID();
  });
  drop = call(text, (item) => {
    if (!this.has(item)) return refuse("no-item", `no ${item}`);
    this.state.items.splice(this.state.items.indexOf(item), 1);
    delete this.state.stamps[item];
    this.dropped.send(item);
  });
  dropped = event();
  explode = call(() => this.fail());
  burn = call(() => this.delete());

  received(item) {
    if (item === "curse") return refuse("unwanted");
    this.state.items.push(item);
  }
  has(item) { return this.state.items.includes(item); }
  peek() { return refuse("private"); }
  fail() { throw new Error("the test's exception"); }
}

await serve({ bag: Bag }, { nodes, secret, plain: true, grace: 300, store: { ...bucket, create } }).ready;
console.log("attached");
