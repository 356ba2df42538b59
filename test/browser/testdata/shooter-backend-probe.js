// BenchmarkShooter builds this into the shooter's backend. It prints when each state leaves, and when each input first arrives.
import { match } from "./server/match.ts";

const { load, message } = match, printed = new Set();

function print(stream, number) {
  const event = `${stream} ${number}`;
  if (!printed.has(event)) console.log("probe", event, Date.now());
  printed.add(event);
}

match.load = (room) => {
  const broadcast = room.broadcast.bind(room);
  room.broadcast = (data, options) => {
    if (options?.unreliable) print("states", room.data.game.tick);
    return broadcast(data, options);
  };
  return load(room);
};

match.message = (room, session, bytes) => {
  const fields = new Int32Array(Uint8Array.from(bytes).buffer);
  for (let i = 0; i < fields.length; i += 6) print(session.name, fields[i]); // an input has six fields, and the first is its number
  return message(room, session, bytes);
};
