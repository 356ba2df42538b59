import type { StandardSchemaV1 } from "@standard-schema/spec";
import type { Refusal } from "../shared/errors.js";
export type RateLimit = {
    calls: number;
    per: number;
};
export type CallOptions = {
    /**
     * the call may only read and send events, and causes no write to the store. A crash may lose or repeat it
     */
    unsaved?: boolean;
    /**
     * further calls in its sliding window are refused with "rate-limited". Calls count when they run, and
     * windows longer than a second are saved with the room. The refusals are committed too, so a limit does not reduce writes to the store
     */
    rateLimit?: RateLimit;
};
export type Limited<Options> = "rateLimit" extends keyof Options ? Refusal<"rate-limited"> : never;
/**
 * What `call` returns: a function of a room that pages may call, with the schema of its input.
 * @template Input @template Result
 */
export declare class Call<Input, Result> {
    schema: StandardSchemaV1<Input, any> | undefined;
    run: (input: any) => Result;
    isUnsaved: boolean;
    rateLimit: RateLimit | undefined;
    /** @param {StandardSchemaV1<Input, any> | undefined} schema @param {(input: any) => Result} run @param {CallOptions} [options] */
    constructor(schema: StandardSchemaV1<Input, any> | undefined, run: (input: any) => Result, options?: CallOptions);
}
export declare function call<Schema extends StandardSchemaV1, Result, Options extends CallOptions = {}>(schema: Schema, run: (input: StandardSchemaV1.InferOutput<Schema>) => Result, options?: Options): Call<StandardSchemaV1.InferInput<Schema>, Result | Limited<Options>>;
export declare function call<Result, Options extends CallOptions = {}>(run: () => Result, options?: Options): Call<undefined, Result | Limited<Options>>;
