import { connect } from "@trunkline/client";
import { type Game, TICK_MS, regionOf, shipOf } from "../server/state.ts";
import { decodeGame, isMotion } from "../server/updates.ts";
import { Controls } from "./controls.ts";
import { Interpolation } from "./interpolation.ts";
import { options } from "./network.ts";
import { Prediction } from "./prediction.ts";
import { Renderer } from "./renderer.ts";
import { explainWait } from "./waiting.ts";

/** What the UI shows around the canvas. `notice` is empty while the connection is healthy. */
export type View = { game?: Game; user: string; transport?: string; notice: string; closed: boolean };
type Join = { match: string; nickname: string; unreliable: boolean };

/** Joins a match and plays it on a canvas, until the returned function is called. It passes each new view to `show`. */
export function play(canvas: HTMLCanvasElement, { match, ...join }: Join, show: (view: View) => void, onSlow: () => void) {
  const room = connect({ ...options, ...join, room: match, region: regionOf(match) || undefined });

  // WebTransport takes up to 5 s to fail if UDP is blocked. Call `onSlow` after 2 s, so that the caller can rejoin over a WebSocket.
  setTimeout(() => {
    if (room.status === "connecting") onSlow();
  }, 2000);

  const controls = new Controls(canvas);
  const renderer = new Renderer(canvas);
  const others = new Interpolation();
  let own: Prediction | undefined;
  let facts: Uint8Array | undefined;
  let game: Game | undefined;
  let closeReason = "";
  let joinFailed = false;

  function notice() {
    if (room.status === "closed") return closeReason;
    if (joinFailed) return explainWait("join-failed")!;
    if (!game) return explainWait(room.waiting) ?? "Connecting…";
    return room.status === "connected" ? explainWait(room.waiting) ?? "" : "Waiting for the server…";
  }

  function updateView() {
    show({ game, user: room.user, transport: room.transport, closed: room.status === "closed", notice: notice() });
  }

  function receive(message: Uint8Array) {
    joinFailed = false;
    if (!isMotion(message)) {
      facts = message;
      return;
    }
    if (!facts) return; // a datagram can overtake the first facts

    game = decodeGame(facts, message);
    others.add(game);

    const ship = shipOf(game, room.user);
    if (ship) {
      own ??= new Prediction(ship);
      own.reconcile(ship);
    }

    if (game.tick % 3 === 0 || game.tick === game.endTick) updateView(); // the scores and the clock do not need every tick
  }

  let lastFrame = performance.now();
  let unplayed = 0; // elapsed milliseconds not yet turned into inputs

  function frame(now: number) {
    const ms = Math.min(Math.max(now - lastFrame, 0), 250); // do not catch up on every tick after the tab was hidden
    lastFrame = now;

    if (room.status === "closed") return;
    if (!game?.over) requestAnimationFrame(frame);
    if (!game) return;

    // Advance the render time, and send one input per elapsed tick, regardless of the frame rate.
    const seen = others.advance(ms);
    for (unplayed += ms; unplayed >= TICK_MS; unplayed -= TICK_MS) {
      if (own && seen.tick < seen.endTick) {
        const message = own.step(controls.read(renderer.ownShip), seen);
        room.send(message, { unreliable: true });
      }
    }

    const shown = own?.applyTo(seen, 1 - unplayed / TICK_MS) ?? seen;
    renderer.draw(shown, room.user, controls.sticks, ms);
  }
  requestAnimationFrame(frame);

  const listeners = [
    room.on("message", receive),
    room.on("waiting", updateView),
    room.on("status", (_, why) => {
      closeReason = why?.reason || "The match has ended";
      joinFailed ||= why?.code === 1011; // the backend threw, and the client retries
      updateView();
    }),
  ];

  return () => {
    for (const remove of listeners) remove();
    controls.stop();
    void room.close();
  };
}
