// BenchmarkShooter builds this into the shooter's page. The global variable `probe` has the times of its events.
import { InputSender } from "./vendor/rooms/page/realtime/input-sender.js";
import { Playback } from "./vendor/rooms/page/realtime/playback.js";

const probe = globalThis.probe = { states: {}, inputs: {}, freezes: {} };
const { add, advance } = Playback.prototype, { add: addInput } = InputSender.prototype;
let newest = 0;

Playback.prototype.add = function (timed, ...others) {
  newest = timed.view.tick;
  probe.states[newest] ??= Date.now();
  add.call(this, timed, ...others);
};

// The other ships stand still from the frame that shows the newest state until the next state arrives.
Playback.prototype.advance = function (...values) {
  const shown = advance.apply(this, values);
  if (shown.view.tick === newest) probe.freezes[newest] ??= Date.now();
  return shown;
};

InputSender.prototype.add = function (values) {
  addInput.call(this, values);
  probe.inputs[this.pending.at(-1).number] = Date.now();
};
