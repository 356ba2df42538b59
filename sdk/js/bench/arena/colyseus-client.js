import { importPeer } from "../rooms-shared.js";
import { move } from "./rules.js";

const { Client, Predict } = await importPeer("@colyseus/sdk");

/** @type {import("./rules.js").Play} */
export async function play(url, nickname, onTick, onDrop) {
  const room = await new Client(url).joinOrCreate("arena", { nickname });
  room.onStateChange((/** @type {{ tick: number }} */ state) => onTick(state.tick));
  room.onDrop(onDrop);
  room.onLeave(onDrop);
  await new Promise((resolve) => room.onStateChange.once(resolve));

  const input = room.input(), predict = Predict.get(room, { mode: "lerp", delay: 100 }), own = room.state.blobs.get(room.sessionId);
  predict.attachAll("blobs", { mode: "lerp", fields: ["x", "y"] });
  predict.reconciler(own, { input, fields: ["x", "y", "mass"], step: (/** @type {any[]} */ ...[, blob, controls]) => move(blob, controls) });
  const drawn = (/** @type {any} */ blob) => ({ mass: blob.mass, x: predict.value(blob, "x"), y: predict.value(blob, "y") });
  return {
    frame(now, controls) {
      for (let due = predict.tick(now); due > 0; due--) {
        Object.assign(input.data, controls);
        input.send();
      }
      return { me: drawn(own), others: [...room.state.blobs.values()].filter((blob) => blob !== own).map(drawn), pellets: [...room.state.pellets ?? []] };
    },
    scores: () => room.request("scores"),
  };
}
