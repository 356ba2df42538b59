// Uses typed rooms as a strict TypeScript project would. The expected errors prove that the types are not `any`.

import { Room, call, serve } from "@trunkline/rooms";
import { connect } from "@trunkline/rooms/client";
import { useRoom } from "@trunkline/rooms/react";
import { connectServer } from "@trunkline/rooms/server";

class Counter extends Room {
  state = { count: 0 };
  view() { return this.state; }
  add = call(() => ++this.state.count);
  reset(count: number) { return this.state.count = count; }
}
const rooms = { counter: Counter };
await serve(rooms).ready;

const game = await connect<typeof rooms>();
const count: number = await game.counter().add();
// @ts-expect-error
game.counter().subtract(count);
// @ts-expect-error
console.log(useRoom(game.counter).state?.total);

const server = connectServer<typeof rooms>();
await server.counter().reset(count) satisfies number;
// @ts-expect-error
server.counter().reset("0");
