import type { Handle, SmoothOptions, Smoothed } from "../../shared/types.js";
/**
 * Returns the function for a real-time room's render loop. It shows other entities slightly in the past, where it can interpolate them, and
 * the player's own entity ahead of the server, so that it responds immediately. Call `smooth` once for each handle.
 * The handle's `state` remains the newest view, without smoothing.
 * @template R @template {object} [Own=never]
 * @param {Handle<R>} room
 * @param {SmoothOptions<R, Own>} [options]
 * @returns {Smoothed<R>}
 */
export declare function smooth<R, Own extends object = never>(room: Handle<R>, options?: SmoothOptions<R, Own>): Smoothed<R>;
