// The page of `npm run replay -- watch`. It keeps all of one player's views, and plays them to the game's page in a frame.

import { apply } from "../../shared/patch.js";
import { splitName } from "../../shared/protocol.js";
/** @import { Frame } from "../../replay/frames.js" */

/** What the game's frame gets. `attach` starts the playback, and returns the current view's message. @typedef {{ room: string, user: string, attach(): object }} Source */

/** Longer waits between two views are shortened to this. */
const MAX_WAIT_MS = 2000;
const REPEAT_MS = 100;

/** @template {keyof HTMLElementTagNameMap} Tag @param {Tag} tag */
const $ = (tag) => /** @type {HTMLElementTagNameMap[Tag]} */ (document.querySelector(tag));
const slider = $("input"), picker = $("select");

/** @type {{ room: string, players: { user: string, name: string }[], realtime?: { tickEvery: number } }} */
const { room, players, realtime } = await (await fetch("about")).json();
const { id } = splitName(room);

/** @type {(Omit<Frame, "patches"> & { view: unknown })[]} */
let frames = [];
let index = -1, isPlaying = true, isAttached = false, loading = new AbortController();
/** How long the current frame has been shown, and when that was last updated. */
let waited = 0, time = 0;

/** @type {Source} */
const source = {
  room,
  user: "",
  attach() {
    isAttached = true;
    return messageOf(frames[index]);
  },
};
Object.assign(window, { trunklineReplay: source });
document.title = `Replay of ${room}`;

picker.append(...players.map(({ user, name }) => new Option(name && name !== user ? `${name} (${user})` : user)));
picker.onchange = load;
slider.oninput = () => {
  setPlaying(false);
  describe(frames[slider.valueAsNumber]);
};
slider.onchange = () => seek(slider.valueAsNumber);
$("button").onclick = () => {
  if (!isPlaying && index === frames.length - 1) seek(0);
  setPlaying(!isPlaying);
};
requestAnimationFrame(advance);
if (realtime) setInterval(repeatView, REPEAT_MS);
await load();

/** Streams the chosen player's frames, and continues at the same position as soon as it has arrived. */
async function load() {
  const from = frames[index]?.position ?? 0;
  loading.abort();
  const { signal } = loading = new AbortController();
  source.user = players[picker.selectedIndex].user;
  replaceGame("about:blank");
  frames = [];
  index = -1;
  $("p").textContent = "Loading…";

  try {
    for await (const { patches, note, ...frame } of readLines(await fetch(`frames?${new URLSearchParams({ user: source.user })}`, { signal }))) {
      if (signal.aborted) return;
      const last = frames.at(-1), dated = note && `${new Date(frame.at).toLocaleTimeString()}: ${note}`;
      slider.max = String(frames.push({ ...frame, view: apply(last?.view, patches), note: dated ?? last?.note }) - 1);
      if (index < 0 && frame.position >= from) seek(frames.length - 1);
    }
    if (!frames.length) $("p").textContent = "This player saw nothing";
    else if (index < 0) seek(frames.length - 1);
  } catch (error) {
    if (!signal.aborted) $("p").textContent = `Cannot load the recording: ${error}`;
  }
}

/** @param {Response} response @returns {AsyncGenerator<Frame>} */
async function* readLines({ body }) {
  let rest = "";
  for await (const text of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    const lines = (rest + text).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) yield JSON.parse(line);
  }
}

/** Going back reloads the game, because its code may assume that a match never does. @param {number} target */
function seek(target) {
  if (!frames[target]) return;
  if (index < 0 || target < index) replaceGame(`/#${id}`); // as in the starters, the hash names the room
  waited = 0;
  show(target, []);
}

/** @param {string} src */
function replaceGame(src) {
  isAttached = false;
  $("iframe").replaceWith(Object.assign(document.createElement("iframe"), { title: "The game", name: "trunkline-replay", src }));
}

/** @param {number} now */
function advance(now) {
  requestAnimationFrame(advance);
  waited = isPlaying && isAttached && frames[index + 1] ? waited + Math.min(now - time, MAX_WAIT_MS) : 0;
  time = now;
  while (waited && frames[index + 1]) {
    const next = frames[index + 1], wait = Math.min(next.at - frames[index].at, MAX_WAIT_MS);
    if (waited < wait) return;
    waited -= wait;
    show(index + 1, next.events);
  }
}

/** @param {number} target @param {Frame["events"]} events */
function show(target, events) {
  slider.valueAsNumber = index = target;
  describe(frames[index]);
  send(events);
}

/** A real-time game may rely on a next view, as when it subscribes after the first. */
function repeatView() {
  if (isAttached && !(isPlaying && frames[index + 1])) send([]);
}

/** @param {Frame["events"]} events */
function send(events) {
  $("iframe").contentWindow?.dispatchEvent(new CustomEvent("trunkline-replay", { detail: { ...messageOf(frames[index]), events } }));
}

/** Each real-time view starts a stream of its own, which needs no binary frames. @param {typeof frames[number]} frame */
function messageOf({ at, view }) {
  if (!realtime || view === undefined) return { view };
  return { view, realtime: { ...realtime, stream: 0, tick: (at - frames[0].at) / realtime.tickEvery, applied: Number.MAX_SAFE_INTEGER } };
}

/** @param {typeof frames[number]} frame */
function describe({ at, position, note = "" }) {
  $("time").textContent = `${new Date(at).toLocaleTimeString()}, position ${position}`;
  if ($("p").textContent !== note) $("p").textContent = note;
}

/** @param {boolean} value */
function setPlaying(value) {
  isPlaying = value;
  $("button").textContent = value ? "Pause" : "Play";
}
