import { Blender } from "../../shared/realtime/blend.js";
import { RealtimeConnection } from "./connection.js";
import { isSameEntity, placeOf, replace } from "./places.js";
import { Playback } from "./playback.js";
import { Prediction } from "./prediction.js";
/** @import { TimedView } from "../../shared/realtime/blend.js" */
/** @import { Handle, SmoothOptions, Smoothed } from "../../shared/types.js" */
/** @import { Place } from "./places.js" */

const OPTIONS = ["interpolate", "angles", "delay", "own", "predict"];
const MIN_DELAY_MS = 100;
/** How much of the past is kept besides the delay. */
const KEPT_MS = 1000;

/**
 * Returns the function for a real-time room's render loop. It shows other entities slightly in the past, where it can interpolate them, and
 * the player's own entity ahead of the server, so that it responds immediately. Call `smooth` once for each handle.
 * The handle's `state` remains the newest view, without smoothing.
 * @template R @template {object} [Own=never]
 * @param {Handle<R>} room
 * @param {SmoothOptions<R, Own>} [options]
 * @returns {Smoothed<R>}
 */
export function smooth(room, options = {}) {
  const unknown = Object.keys(options).find((name) => !OPTIONS.includes(name));
  if (unknown) throw new TypeError(`unknown option ${JSON.stringify(unknown)} of smooth: use ${OPTIONS.join(", ")}`);
  const { interpolate = [], angles = [], own, predict } = /** @type {SmoothOptions<any, any>} */ (options);
  if (predict && !own) throw new TypeError("predict needs the option own, which finds the player's entity in a view");

  const connection = RealtimeConnection.ofHandle(room, "smooth"), blender = new Blender(interpolate, angles);
  const playback = new Playback(blender), prediction = new Prediction(predict ?? {}, blender);
  const delayOf = (/** @type {number} */ tickEvery) => options.delay ?? Math.max(MIN_DELAY_MS, 2 * tickEvery);
  /** @type {unknown} */
  let newest;
  let isReconciled = false;
  /** Where the predicted entity is in the newest view. @type {Place | undefined} */
  let predictedPlace;

  /** @param {TimedView} timed */
  function add(timed) {
    const tickEvery = connection.settings?.tickEvery ?? 1;
    playback.add(timed, (delayOf(tickEvery) + KEPT_MS) / tickEvery + 2);
    newest = timed.view;
    isReconciled = false;
  }
  connection.onView.clear(); // a component may mount again
  connection.onView.add(add);
  if (room.state !== undefined) add({ view: room.state, tick: connection.tick });

  return (now, inputs) => {
    const { settings, clock } = connection, { ticks } = clock;
    if (!settings || newest === undefined) return room.state;
    if (!Number.isFinite(now)) throw new TypeError("pass the frame's time first, as in requestAnimationFrame((now) => draw(frame(now)))");
    connection.advance(now, inputs);
    const { view, from, tick } = playback.advance(now, settings.tickEvery, delayOf(settings.tickEvery));
    connection.shownTick = tick;
    if (!own || !predict) return /** @type {any} */ (view);

    const { pending } = connection.inputs, remaining = Math.min(Math.max((clock.dueAt - now) / settings.tickEvery, 0), 1);
    if (!isReconciled) {
      const place = placeOf(own(/** @type {any} */ (newest)), newest, predictedPlace);
      prediction.reconcile(place?.entity, pending, isSameEntity(place, predictedPlace));
      predictedPlace = place;
      isReconciled = true;
    }
    const predicted = prediction.advance(now, pending, remaining, clock.ticks !== ticks);

    // When the player gets another entity, the picture still shows the previous one as their own for a moment.
    const shown = placeOf(own(/** @type {any} */ (from)), from, predictedPlace);
    return shown && isSameEntity(shown, predictedPlace) ? replace(view, shown.path, predicted) : view;
  };
}
