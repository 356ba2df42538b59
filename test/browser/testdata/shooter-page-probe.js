// BenchmarkShooter builds this into the shooter's page. The global variable `probe` has the times of its events.
import { Interpolation } from "./web/interpolation.ts";
import { Prediction } from "./web/prediction.ts";

const probe = globalThis.probe = { states: {}, inputs: {}, freezes: {} };
const { add, advance } = Interpolation.prototype, { step } = Prediction.prototype;
let newest = 0;

Interpolation.prototype.add = function (snapshot) {
  newest = snapshot.tick;
  probe.states[newest] ??= Date.now();
  add.call(this, snapshot);
};

// The other ships stand still from the frame that shows the newest state until the next state arrives.
Interpolation.prototype.advance = function (ms) {
  const seen = advance.call(this, ms);
  if (seen.tick === newest) probe.freezes[newest] ??= Date.now();
  return seen;
};

Prediction.prototype.step = function (...values) {
  const message = step.apply(this, values);
  probe.inputs[message.at(-6)] ??= Date.now(); // an input has six fields, and the first is its number
  return message;
};
