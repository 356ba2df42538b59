import { isRecord } from "../../shared/json.js";
import { DeltaCodec } from "../../shared/realtime/delta.js";
import { lagCompensationOf } from "../lag-compensation.js";
import { checkCount } from "../options.js";
import { Input } from "../realtime-room.js";

const DEFAULT_TICK_MS = 50, DEFAULT_INPUTS_PER_PACKET = 2, MAX_INPUTS_PER_PACKET = 4, MAX_DECIMALS = 6;
/** With slower ticks, waiting for a second input would be noticeable. */
const MAX_BATCHED_TICK_MS = 50;

/** The checked fields of a class that extends RealtimeRoom. */
export class RealtimeSettings {
  /** @param {string} name the class's @param {Record<string, any>} sample an object of the class */
  constructor(name, sample) {
    const { tickEvery = DEFAULT_TICK_MS, decimals = {} } = sample;
    if (typeof tickEvery !== "number" || !(tickEvery >= 1 && tickEvery <= 60_000)) {
      throw new RangeError(`invalid ${name}.tickEvery ${tickEvery}: use 1 to 60000 milliseconds`);
    }
    if (!isRecord(decimals) || !Object.values(decimals).every((count) => Number.isInteger(count) && count >= 0 && count <= MAX_DECIMALS)) {
      throw new RangeError(`invalid ${name}.decimals: give each field 0 to ${MAX_DECIMALS} decimal places, as in { x: 1, y: 1 }`);
    }
    const { inputsPerPacket = tickEvery <= MAX_BATCHED_TICK_MS ? DEFAULT_INPUTS_PER_PACKET : 1 } = sample;

    this.tickEvery = tickEvery;
    this.inputsPerPacket = checkCount(`${name}.inputsPerPacket`, inputsPerPacket, MAX_INPUTS_PER_PACKET);
    /** @type {Record<string, number>} */
    this.decimals = { ...decimals };
    this.inputs = Object.keys(sample).filter((key) => sample[key] instanceof Input);
    this.valueless = this.inputs.filter((name) => !sample[name].schema);
    this.codec = new DeltaCodec(decimals);

    const compensations = Object.values(sample).flatMap((member) => lagCompensationOf(member) ?? []);
    if (compensations.length > 1) throw new TypeError(`${name} has several fields with lagCompensation; keep one`);
    this.lagCompensation = compensations.at(0);
  }
}
