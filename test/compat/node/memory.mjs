// A backend on the published @hathora/server-sdk that keeps its rooms in memory. It answers "echo X" with X.
//
// It crashes on a user of an unknown room, unless UNKNOWN is "ignore". COORDINATOR_HOST, APP_SECRET and STORE_ID are as in
// backend.mjs.

import { register } from "@hathora/server-sdk";

const { COORDINATOR_HOST, APP_SECRET, STORE_ID, UNKNOWN } = process.env;
const rooms = new Map();
const usersOf = (roomId) => rooms.get(roomId) ?? (UNKNOWN === "ignore" ? new Set() : undefined);

const coordinator = await register({
  coordinatorHost: COORDINATOR_HOST,
  appSecret: APP_SECRET,
  storeId: STORE_ID,
  authInfo: { anonymous: { separator: "-" } },
  store: {
    newState: (roomId) => rooms.set(roomId, new Set()),
    subscribeUser: (roomId, userId) => usersOf(roomId).add(userId),
    unsubscribeUser: (roomId, userId) => usersOf(roomId).delete(userId),
    onMessage(roomId, userId, data) {
      if (usersOf(roomId).has(userId)) coordinator.sendMessage(roomId, userId, Buffer.from(data).subarray("echo ".length));
    },
  },
});
