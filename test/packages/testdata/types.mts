// Uses both SDKs as a strict TypeScript project would. The expected errors prove that the types are not `any`.

import { type Handlers, type Options, type Room, type Session, CloseError, directoryBucket, issueToken, serve } from "@trunkline/backend";
import { type App, type Events, type RoomOptions, type Status, type Why, RoomError, connect, createRoom, login } from "@trunkline/client";
import { auto } from "@trunkline/client/auto";
import { useRoom } from "@trunkline/client/react";

const options: Options = { nodes: "localhost:7147", secret: "secret", store: directoryBucket("rooms") };
const handlers: Handlers = {
  join(room: Room, session: Session) {
    if (room.sessions.length > 8) throw new CloseError(4100, session.name);
  },
  message: (room, session, message) => room.broadcast(message.toString("hex"), { except: session }),
};
await serve(options, handlers).ready;
// @ts-expect-error
serve(options, { message: (room) => room.missing() });

const app: App = { nodes: auto("https://example.com"), app: "id" };
const id: string = await createRoom({ ...app, token: await login(app) });
const more: RoomOptions = { room: id, token: issueToken("secret", { user: "ann" }) };
const room = connect({ ...app, ...more });
const onStatus: Events["status"] = (status: Status, why?: Why) => why && console.log(status, new RoomError(why).code);
room.on("status", onStatus);
for await (const message of room) room.send(message, { unreliable: true });
// @ts-expect-error
room.on("open", () => {});
// @ts-expect-error
auto(1);

const { user, send } = useRoom({ ...app, room: null, remember: "tab", onMessage: (message) => message.byteLength });
send(user);
// @ts-expect-error
send(1);
