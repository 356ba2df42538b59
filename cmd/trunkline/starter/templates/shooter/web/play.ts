import { connect } from "@trunkline/client";
import { type Game, TICK_MS, regionOf, shipOf } from "../server/state.ts";
import { decodeGame, isMotion } from "../server/updates.ts";
import { Controls } from "./controls.ts";
import { Interpolation } from "./interpolation.ts";
import { options } from "./network.ts";
import { Prediction } from "./prediction.ts";
import { Renderer } from "./renderer.ts";

/** What the page shows around the canvas. `notice` is empty while the connection works. */
export type View = { game?: Game; user: string; transport?: string; notice: string; closed: boolean };
type Join = { match: string; nickname: string; unreliable: boolean };

/** Joins a match and plays it on a canvas, until the returned function is called. */
export function play(canvas: HTMLCanvasElement, { match, ...join }: Join, show: (view: View) => void, onSlow: () => void) {
  const room = connect({ ...options, ...join, room: match, region: regionOf(match) || undefined });
  setTimeout(() => room.status === "connecting" && onSlow(), 2000); // where UDP is dropped, WebTransport needs up to 5 s to fail
  const controls = new Controls(canvas), renderer = new Renderer(canvas), others = new Interpolation();
  let facts: Uint8Array | undefined, game: Game | undefined, own: Prediction | undefined, reason = "";

  function updateView() {
    const { user, transport } = room, closed = room.status === "closed", waits = room.waiting || room.status !== "connected";
    show({ game, user, transport, closed, notice: closed ? reason : !game ? "Connecting…" : waits ? "Waiting for the server…" : "" });
  }

  function receive(message: Uint8Array) {
    if (!isMotion(message)) return facts = message;
    if (!facts) return; // a datagram can overtake the first facts
    game = decodeGame(facts, message);
    others.add(game);
    const ship = shipOf(game, room.user);
    if (ship) (own ??= new Prediction(ship)).reconcile(ship);
    if (game.tick % 3 === 0 || game.tick === game.endTick) updateView();
  }

  let last = performance.now(), unplayed = 0;
  function frame(now: number) {
    const ms = Math.min(Math.max(now - last, 0), 250);
    last = now;
    if (room.status !== "closed" && !game?.over) requestAnimationFrame(frame);
    if (!game || room.status === "closed") return;
    const seen = others.advance(ms);
    for (unplayed += ms; unplayed >= TICK_MS; unplayed -= TICK_MS) {
      if (own && seen.tick < seen.endTick) room.send(own.step(controls.read(renderer.ownShip), seen), { unreliable: true });
    }
    renderer.draw(own?.applyTo(seen, 1 - unplayed / TICK_MS) ?? seen, room.user, controls.sticks, ms);
  }
  requestAnimationFrame(frame);

  const listeners = [
    room.on("message", receive),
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
