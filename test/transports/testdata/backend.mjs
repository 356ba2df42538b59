// The backend of backend_test.go, in JavaScript. The arguments are the tunnel addresses.

import { createInterface } from "node:readline";
import { CloseError, serve } from "../../../sdk/js/backend/backend.js";

const unconfirmed = [], rejectedUsers = new Set();
createInterface({ input: process.stdin }).on("line", () => unconfirmed.shift()());

function report(event) {
  console.log(JSON.stringify(event));
  return new Promise((resolve) => unconfirmed.push(resolve));
}

const { APP_SECRET: secret, BACKEND_VERSION: version } = process.env;
serve({ nodes: process.argv.slice(2), secret, version, plain: true, log: new console.Console(process.stderr) }, {
  async join(room, { user, info }) {
    await report({ user, join: { transport: info.transport, addr: info.address } });
    if (room.name === "banned") throw new CloseError(4600, "You are banned");
    if (room.name !== "busy" || rejectedUsers.has(user)) return;
    rejectedUsers.add(user);
    throw new CloseError(4100, "Come back soon");
  },
  async message(room, session, message) {
    const prefix = message.toString("latin1", 0, 2);
    if (prefix === "~*") return room.broadcast(message, { unreliable: true });
    if (prefix[0] === "~") return session.send(message, { unreliable: true });
    await report({ user: session.user, message: message.toString("base64") });
    if (prefix[0] === "*") room.broadcast(message);
    else session.send(prefix[0] === "!" ? Buffer.alloc(1 << 20, message) : message);
  },
});
