// A backend with typed rooms, on the packages of the given checkout. APP_SECRET has its secret. With "failing", posts throw.
// With the variable OPTIMISTIC, its rooms are optimistic.
//
//   node typed.mjs CHECKOUT NAME NODE STORE [failing]

import { pathToFileURL } from "node:url";

const [checkout, name, nodes, directory, failing] = process.argv.slice(2);
const { directoryBucket } = await import(pathToFileURL(`${checkout}/sdk/js/backend/backend.js`).href);
const { Room, call, event, refuse, serve } = await import(pathToFileURL(`${checkout}/sdk/js/rooms/server/rooms.js`).href);

/** A Standard Schema that accepts any input. */
const anything = { "~standard": { version: 1, vendor: "test", validate: (value) => ({ value }) } };

class Bag extends Room {
  static optimistic = Boolean(process.env.OPTIMISTIC);
  version = 2;
  state = { items: [], joins: 0, unused: true };
  added = event();

  view() {
    return { ...this.state, online: this.online, alarmAt: this.alarmAt };
  }

  join() {
    this.state.joins++;
  }

  add = call(anything, (item) => {
    delete this.state.unused; // a load must not mistake it for a new field
    this.state.items.push(item);
    if (item === "refuse") return refuse("unwanted");
    if (item === "throw") throw new Error("the call fails on purpose");

    this.alarmAt ??= 5_000_000_000_000;
    this.added.send(item);
    return this.state.items.length;
  });

  give = call(anything, (id) => this.post(Bag, id).receive("gift"));
  peek = call(anything, (id) => this.ask(Bag, id).list());

  /** @param {string} item */
  receive(item) {
    if (failing) throw new Error("the post fails on purpose");
    this.state.items.push(`${item} from ${this.from}`);
  }

  list() {
    return this.state.items;
  }

  alarm() {
    this.state.items.push("alarm");
  }
}

const timing = failing ? { rejoinWait: 500, releaseAfter: 1000 } : { rejoinWait: 600_000 };
serve({ bag: Bag }, { name, nodes, plain: true, store: directoryBucket(directory), ...timing });
