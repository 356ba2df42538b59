import { Blender, isObject, mapParts } from "./blend.js";
import { RealtimeConnection } from "./connection.js";
import { Playback } from "./playback.js";
import { Prediction } from "./prediction.js";
/** @import { Handle, SmoothOptions, Smoothed } from "../../shared/types.js" */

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

  /** @param {import("./connection.js").TimedView} timed */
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
    const { settings, clock } = connection, { dueAt } = clock;
    if (!settings || newest === undefined) return room.state;
    if (!Number.isFinite(now)) throw new TypeError("pass the frame's time first, as in requestAnimationFrame((now) => draw(frame(now)))");
    connection.advance(now, inputs);
    const { view, from } = playback.advance(now, settings.tickEvery, delayOf(settings.tickEvery));
    if (!own || !predict) return /** @type {any} */ (view);

    const { pending } = connection.inputs, remaining = Math.min(Math.max((clock.dueAt - now) / clock.interval, 0), 1);
    if (!isReconciled) prediction.reconcile(own(/** @type {any} */ (newest)), pending);
    isReconciled = true;
    const predicted = prediction.advance(now, pending, remaining, clock.dueAt !== dueAt), shown = own(/** @type {any} */ (from));
    const path = predicted && isObject(shown) ? pathTo(shown, from) : undefined;
    return path ? replace(view, path, predicted) : view;
  };
}

/** @type {WeakMap<object, { root: unknown, path: string[] | undefined }>} */
const paths = new WeakMap();

/** @param {object} part @param {unknown} root */
function pathTo(part, root) {
  let known = paths.get(part);
  if (!known || known.root !== root) paths.set(part, known = { root, path: search(part, root) });
  if (!known.path) throw new TypeError("own must return an object of the view itself, such as view.players[game.user], and not a copy");
  return known.path;
}

/** Searches level by level, because an entity is rarely as deep as a map's tiles. @param {object} part @param {unknown} root */
function search(part, root) {
  /** @type {{ value: unknown, path: string[] }[]} */
  const queue = [{ value: root, path: [] }];
  for (const { value, path } of queue) {
    if (value === part) return path;
    for (const [key, child] of Object.entries(isObject(value) ? value : {})) if (isObject(child)) queue.push({ value: child, path: [...path, key] });
  }
}

/** @param {unknown} container @param {string[]} path @param {unknown} value @returns {any} */
function replace(container, path, value) {
  return path.length ? mapParts(container, (part, key) => String(key) === path[0] ? replace(part, path.slice(1), value) : part) : value;
}
