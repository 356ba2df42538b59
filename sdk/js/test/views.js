// What the tests of views share.

import { setImmediate as nextTurn } from "node:timers/promises";
import { handlersOf } from "../rooms/server/rooms.js";
import { apply } from "../rooms/shared/patch.js";

export const viaJSON = (value) => JSON.parse(JSON.stringify(value));
export const listOf = (length, make = (i) => i) => Array.from({ length }, (_, i) => make(i));
export const usersOf = (count) => listOf(count, (i) => `user${i}`);

/** Loads a room that commits immediately. Each of its sessions keeps what it was sent, and patches its view as a client does. */
export function open(Class) {
  const handlers = handlersOf({ test: Class }).kinds.test, errors = [], sessions = [];
  const room = {
    name: "test", alarm: null, sessions, signal: AbortSignal.abort(), checkPosts() {}, storeWhen() {}, skipCommitWhen() {},
    committed: async () => true, track: (_, action) => action(), do: async (action) => Promise.resolve().then(action).catch((error) => errors.push(error)),
  };
  handlers.load(room);
  const { host } = room.data;

  function newSession(user) {
    const session = {
      user, name: user, info: {}, sent: [], events: [],
      send(data) {
        const { view = session.view, patches = [], events = [] } = JSON.parse(data);
        session.sent.push(data);
        session.events.push(...events);
        session.view = apply(view, patches);
      },
    };
    return session;
  }

  return {
    sessions, errors,
    get state() { return host.record.state; },
    async join(...users) {
      const added = users.map(newSession);
      sessions.push(...added);
      await Promise.all(added.map((session) => handlers.join(room, session)));
      await Promise.all(added.map((session) => handlers.message(room, session, Buffer.from('{"page":"page","n":1,"settled":0}'))));
      await nextTurn();
    },
    async change(action) {
      await host.executor.run({ name: "act", action: () => action(host.instance.object) });
      await nextTurn();
    },
  };
}
