// The JavaScript twin of namesBackend in names_backend_test.go.

import { CloseError, directoryBucket, serve } from "../../sdk/js/backend/backend.js";

const { Tunnel, Secret, Dir, HasOuter } = JSON.parse(process.argv[2]);
const emit = (event) => console.log(JSON.stringify(event));
const save = (room) => room.data ?? "";

function report(set, handler, room, details) {
  const run = { Set: set, Handler: handler, ID: room.id, Name: room.name, Kind: room.kind, ...details };
  emit({ Op: "run", Text: JSON.stringify(run) });
}

function recorder(set) {
  const write = (room, call) => room.data += ` ${set}=${call}`;
  return {
    load(room) {
      room.data = String(room.saved ?? "");
      report(set, "load", room, { Content: room.data });
    },
    join(room, session) {
      report(set, "join", room, { Call: session.user, ByID: session.joinedByID });
      if (session.user.endsWith(".refuse")) throw new CloseError(4600, "refused as asked");
      session.send(write(room, session.user));
    },
    leave: (room) => report(set, "leave", room),
    request(room, request, { user, joinedByID }) {
      report(set, "request", room, { Call: user, ByID: joinedByID });
      write(room, user);

      const action = user.split(".").at(-1);
      if (action === "pay" || action === "owe") room.post(`bank:${user}`, `${set}=${user}`);
      if (action === "release") room.release();
      if (action === "delete") room.delete();
      return new Response(room.data);
    },
    post(room, data) {
      report(set, "post", room, { Call: String(data) });
      write(room, data);
    },
    save: Dir ? save : undefined,
  };
}

const bank = {
  post(room, data, { from, kind }) {
    report("bank", "post", room, { Content: String(data), From: from, FromKind: kind });
    if (String(data).endsWith(".owe")) throw new CloseError(4100, "later");
  },
  save,
};

const courier = {
  async request(room, request, { user }) {
    const target = await request.text();
    if (target) room.post(target, user);
    else room.release();
    return new Response();
  },
  postFailed: (room, { data, reason, detail }) => report("courier", "postFailed", room, { Call: String(data), Content: `${reason}: ${detail}` }),
  save,
};

const handlers = { ...HasOuter && recorder("outer"), kinds: { wallet: recorder("wallet"), bank, courier } };
for (const name of ["a", "b"]) {
  const store = Dir ? directoryBucket(Dir) : false;
  await serve({ nodes: Tunnel, secret: Secret, plain: true, name, store }, handlers).ready;
  emit({ Op: "attached" });
}
