// A backend that uses the published @hathora/server-sdk. It reports every SDK callback to the test.
//
// Clients send these commands:
//
//   echo X   reply with X              all X    broadcast X to the room
//   name     reply with the storeId    kick     close the sender's connection
//
// The environment has these settings:
//
//   COORDINATOR_HOST  host name or address; the SDK adds port 7147
//   APP_SECRET, STORE_ID
//   WELCOME           text to send, with the storeId, to each new subscriber
//   CHATTER_MS        interval between numbered broadcasts to every room
//   LOOKUP            HOST=ADDRESS: a name that takes LOOKUP_MS to resolve

import dns from "node:dns";
import { register } from "@hathora/server-sdk";
import { hex, runCommands, emit, unhex } from "./talk.mjs";

const { COORDINATOR_HOST, APP_SECRET, STORE_ID, WELCOME, CHATTER_MS, LOOKUP, LOOKUP_MS } = process.env;

if (LOOKUP !== undefined) {
  const [name, address] = LOOKUP.split("=");
  const original = dns.lookup;
  dns.lookup = (host, options, callback) => {
    if (host !== name) return original(host, options, callback);
    const answer = options?.all ? [[{ address, family: 4 }]] : [address, 4];
    setTimeout(() => callback(null, ...answer), Number(LOOKUP_MS ?? 15)); // the latency of a name server
  };
}

const rooms = new Set();
const decode = (data) => Buffer.from(data).toString();
const encode = (text) => new Uint8Array(Buffer.from(text));
const named = (roomId, userId, more) => ({ room: roomId.toString(36), user: userId, ...more });

// The SDK calls the store only after register() has resolved.
let coordinator;

const store = {
  newState(roomId, userId, data) {
    rooms.add(roomId);
    emit("newState", named(roomId, userId, { hex: hex(data) }));
  },
  subscribeUser(roomId, userId) {
    rooms.add(roomId);
    emit("subscribe", named(roomId, userId));
    if (WELCOME !== undefined) coordinator.sendMessage(roomId, userId, encode(`${WELCOME} ${STORE_ID}`));
  },
  unsubscribeUser(roomId, userId) {
    emit("unsubscribe", named(roomId, userId));
  },
  onMessage(roomId, userId, data) {
    emit("message", named(roomId, userId, { hex: hex(data) }));
    const [verb, ...rest] = decode(data).split(" ");
    const text = encode(rest.join(" "));
    if (verb === "echo") coordinator.sendMessage(roomId, userId, text);
    if (verb === "all") coordinator.broadcastMessage(roomId, text);
    if (verb === "name") coordinator.sendMessage(roomId, userId, encode(STORE_ID));
    if (verb === "kick") coordinator.closeConnection(roomId, userId, "kicked");
  },
};

// The SDK logs its connection status to the console. Forward those lines to the test.
for (const level of ["log", "error"]) {
  const original = console[level];
  console[level] = (...args) => {
    emit("sdk", { text: String(args[0]) });
    if (level === "error") original(...args);
  };
}

coordinator = await register({
  coordinatorHost: COORDINATOR_HOST,
  appSecret: APP_SECRET,
  storeId: STORE_ID,
  authInfo: { anonymous: { separator: "-" }, nickname: {} },
  store,
});
emit("registered", { store: STORE_ID });

if (CHATTER_MS !== undefined) {
  let n = 0;
  setInterval(() => {
    n++;
    // The brace in the payload misleads a parser that looks for the registration's first character.
    rooms.forEach((roomId) => coordinator.broadcastMessage(roomId, encode(`chatter {${n}}`)));
  }, Number(CHATTER_MS));
}

const room = (command) => [...command.room].reduce((r, c) => r * 36n + BigInt(parseInt(c, 36)), 0n);

runCommands({
  send: (c) => coordinator.sendMessage(room(c), c.user, unhex(c.hex)),
  broadcast: (c) => coordinator.broadcastMessage(room(c), unhex(c.hex)),
  kick: (c) => coordinator.closeConnection(room(c), c.user, "kicked"),
  subscribers: (c) => ({ users: coordinator.getSubscribers(room(c)) }),
});
