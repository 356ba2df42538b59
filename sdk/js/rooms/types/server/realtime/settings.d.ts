import { DeltaCodec } from "../../shared/realtime/delta.js";
/** The checked fields of a class that extends RealtimeRoom. */
export declare class RealtimeSettings {
    tickEvery: number;
    inputsPerPacket: number;
    /** @type {Record<string, number>} */
    decimals: Record<string, number>;
    inputs: string[];
    valueless: string[];
    codec: DeltaCodec;
    lagCompensation: Required<import("../lag-compensation.js").LagCompensationOptions> | undefined;
    /** @param {string} name the class's @param {Record<string, any>} sample an object of the class */
    constructor(name: string, sample: Record<string, any>);
}
