// The typed rooms of the console's tests. The argument "inspect" enables inspection.

import { RealtimeRoom, Room, call, event, refuse, serve, task } from "../../../sdk/js/rooms/server/rooms.js";

const anything = { "~standard": { version: 1, vendor: "test", validate: (value) => ({ value }) } };

class Story extends Room {
  state = { count: 0, epoch: 1.5 };
  said = event();

  view() {
    return { count: this.state.count };
  }

  add = call(anything, (amount) => this.state.count += amount);
  say = call(anything, (text) => {
    this.state[text] = { text };
    this.said.send(text);
  });
  reject = call(anything, (text) => refuse("forbidden", text));
  fail = call(anything, (text) => {
    throw new Error(text);
  });
  plan = call(anything, (text) => {
    this.reminder.start(text, { key: "tomorrow", delay: 86_400_000 });
    this.alarmAt = Date.now() + 86_400_000;
  });
  grow = call(() => {
    this.state.items = Array.from({ length: 20_000 }, (_, i) => ({ label: `item ${i}` }));
    this.state.deep = Array.from({ length: 25 }).reduce((next) => ({ next }), "bottom");
    this.state.long = "x".repeat(100_000);
  });

  reminder = task({ done() {} });
  alarm() {}
}

class Match extends Room {
  state = { seats: 0 };
  create = call(anything, (seats) => void (this.state.seats = seats));

  view() {
    return this.state;
  }
}

class Arena extends RealtimeRoom {
  state = { ticks: 0 };

  view() {
    return this.state;
  }

  tick() {
    if (this.state.ticks++ === 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 120); // blocks for over two intervals
  }
}

/** Logs each request, and throws for those to "plain:fragile". */
const plain = {
  save: () => "saved",
  message: (room, session, data) => room.broadcast(data),
  request(room, request) {
    console.log(`request to ${room.name}: ${request.method}`);
    if (room.name === "plain:fragile") throw new Error("no such path");
    return new Response("hello");
  },
};

serve({ story: Story, match: Match, arena: Arena, plain }, { login: { anonymous: true, nickname: true }, inspect: process.argv[2] === "inspect" });
