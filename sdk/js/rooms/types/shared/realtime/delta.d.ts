import type { Reader, Writer } from "./bytes.js";
/** The encoder takes values without undefined properties. The decoder's values are rounded, share their unchanged parts, and have frozen new parts. */
export declare class DeltaCodec {
    #private;
    /** @param {Record<string, number>} [decimals] by field name. A list passes its field's setting on to its numbers */
    constructor(decimals?: Record<string, number>);
    /** Returns a value as the decoder would have it. @param {any} value @param {number} [scale] @returns {unknown} */
    round(value: any, scale?: number): unknown;
    /** @param {Writer} writer @param {unknown} before @param {unknown} after */
    encode(writer: Writer, before: unknown, after: unknown): void;
    /** Returns the new value, or throws for a malformed delta. It never changes `before`. @param {Reader} reader @param {unknown} before */
    decode(reader: Reader, before: unknown): unknown;
}
