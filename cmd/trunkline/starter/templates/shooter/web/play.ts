import { Decoder } from "@colyseus/schema";
import { connect } from "@trunkline/client";
import { FULL, Game, type Snapshot, TICK_MS, regionOf } from "../server/state.ts";
import { Controls } from "./controls.ts";
import { Interpolation } from "./interpolation.ts";
import { options } from "./network.ts";
import { Prediction } from "./prediction.ts";
import { Renderer } from "./renderer.ts";

/** What the page shows around the canvas. `notice` is empty while the connection works. */
export type View = { game?: Snapshot; user: string; notice: string; closed: boolean };

/** Joins a match and plays it on a canvas, until the returned function is called. */
export function play(canvas: HTMLCanvasElement, match: string, nickname: string, show: (view: View) => void) {
  const room = connect({ ...options, nickname, room: match, region: regionOf(match) || undefined });
  const controls = new Controls(canvas), renderer = new Renderer(canvas);
  let sync: { decoder: Decoder<Game>; others: Interpolation; own?: Prediction } | undefined;
  let game: Snapshot | undefined, reason = "";

  function updateView() {
    const closed = room.status === "closed", waits = room.waiting || room.status !== "connected";
    show({ game, user: room.user, closed, notice: closed ? reason : !game ? "Connecting…" : waits ? "Waiting for the server…" : "" });
  }

  function receive(message: Uint8Array) {
    const decoder = message[0] === FULL ? new Decoder(new Game()) : sync?.decoder;
    if (!decoder) return;
    decoder.decode(message.subarray(1));
    game = decoder.state.toJSON();
    const ship = game.ships[room.user];
    if (decoder !== sync?.decoder) sync = { decoder, others: new Interpolation(game), own: ship && new Prediction(room.user, ship) };
    sync.others.add(game);
    if (ship) sync.own?.reconcile(ship);
    if (game.tick % 3 === 0 || game.tick === game.endTick) updateView();
  }

  let last = performance.now(), unplayed = 0;
  function frame(now: number) {
    const ms = Math.min(Math.max(now - last, 0), 250);
    last = now;
    if (room.status !== "closed" && !game?.over) requestAnimationFrame(frame);
    if (!sync || room.status === "closed") return;
    const seen = sync.others.advance(ms);
    for (unplayed += ms; unplayed >= TICK_MS; unplayed -= TICK_MS) {
      if (sync.own && seen.tick < seen.endTick) room.send(sync.own.step(controls.read(renderer.ownShip), seen), { unreliable: true });
    }
    renderer.draw(sync.own?.applyTo(seen, 1 - unplayed / TICK_MS) ?? seen, room.user, controls.sticks, ms);
  }
  requestAnimationFrame(frame);

  const listeners = [
    room.on("message", receive),
    room.on("gap", () => sync = undefined), // patches are useless until the backend has sent the whole state again
    room.on("waiting", updateView),
    room.on("status", (_, why) => {
      reason = why?.reason || "The match has ended";
      updateView();
    }),
  ];
  return () => {
    for (const remove of listeners) remove();
    controls.stop();
    void room.close();
  };
}
