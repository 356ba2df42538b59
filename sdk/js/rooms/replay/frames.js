import { setImmediate } from "node:timers/promises";
import { kindsOf } from "../server/host/kind.js";
import { messageOf } from "../server/host/reporter.js";
import { Replay } from "../server/replaying.js";
import { diff } from "../shared/patch.js";
import { splitName } from "../shared/protocol.js";
/** @import { Rooms } from "../server/handlers.js" */
/** @import { Played, Recording } from "../server/replaying.js" */
/** @import { Patch } from "../shared/patch.js" */
/** @import { EventMessage } from "../shared/protocol.js" */

/** A change of one user's view. `position` is that of its function. @typedef {{ at: number, position: number, patches: Patch[], events: EventMessage[], note?: string }} Frame */

/** Returns the settings of a recording's room, if it is a real-time one. @param {Rooms} rooms @param {Recording} recording */
export function realtimeOf(rooms, { room }) {
  return kindsOf(rooms).find(({ name }) => name === splitName(room).kind)?.realtime;
}

/** Replays a recording, and yields what a user's client received. @param {Rooms} rooms @param {Recording} recording @param {string} user @returns {AsyncGenerator<Frame>} */
export async function* framesOf(rooms, recording, user) {
  const replay = new Replay(rooms, recording), codec = realtimeOf(rooms, recording)?.codec;
  /** @type {EventMessage[]} */
  const events = [];
  /** @type {unknown} */
  let shown;
  try {
    for (let played = await replay.step(); played; played = await replay.step()) {
      const { position, isShown } = played, { at, followsGap } = replay.timeline[position], isOnline = replay.online.includes(user);
      let note = noteOf(played) ?? (followsGap ? "The recording resumes after a gap" : undefined);
      /** @type {unknown} */
      let view = shown;
      for (const event of played.events ?? []) if (isOnline && (event.user ?? user) === user) events.push(event.message);
      try {
        if (isShown && isOnline) view = codec ? codec.round(replay.viewOf(user)) : replay.viewOf(user);
      } catch (error) {
        note = `The view threw: ${messageOf(/** @type {Error} */ (error).cause)}`;
      }

      const patches = diff(shown, view);
      shown = view;
      if (patches.length || note || isShown && events.length) yield { at, position, patches, events: events.splice(0), note };
      await setImmediate(); // the process also serves the page
    }
  } finally {
    await replay.close();
  }
}

/** @param {Played} played */
function noteOf({ function: name, verdict, reason, error }) {
  if (verdict === "differs" || verdict === "throws") return `${name} ${verdict} on this code (${reason}), so the replay skips to the next saved state`;
  return error === undefined ? undefined : `${name} threw: ${reason}`;
}
