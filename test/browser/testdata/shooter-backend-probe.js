// BenchmarkShooter builds this into the shooter's backend. It prints when each state leaves, and when each input first arrives.
import { InputQueue } from "./vendor/rooms/server/realtime/inputs.js";
import { FrameStream } from "./vendor/rooms/server/realtime/frame-stream.js";

const { send } = FrameStream.prototype, { receive } = InputQueue.prototype, printed = new Set();

function print(stream, number) {
  const event = `${stream} ${number}`;
  if (!printed.has(event)) console.log("probe", event, Date.now());
  printed.add(event);
}

FrameStream.prototype.send = function (session, view, ...others) {
  print("states", view.tick);
  return send.call(this, session, view, ...others);
};

InputQueue.prototype.receive = function (header, reader, session) {
  receive.call(this, header, reader, session);
  for (const { number } of this.waiting) print(session.name, number);
};
