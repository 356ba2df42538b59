import { CallError, Refusal, isRefusal } from "../shared/errors.js";
import type { AppAccess } from "@trunkline/backend";
/** @import { AppAccess } from "@trunkline/backend" */
/** @import { ServerReply } from "./calls/server-calls.js" */
export { CallError, Refusal, isRefusal };
export type ServerClient<Rooms> = import("../shared/types.js").ServerClient<Rooms>;
export type ServerCallOptions = import("../shared/types.js").ServerCallOptions;
export type ServerOptions = {
    /**
     * the URL of a node's client port, or several to fail over between. The default is NODE_URL, or else
     * `trunkline dev`
     */
    nodes?: string | string[];
    /**
     * the app's secret. The default is APP_SECRET
     */
    secret?: string;
    /**
     * the app's ID. The default is APP_ID, or else the ID that `connect` uses by default
     */
    app?: string;
    /**
     * the milliseconds for which a call is retried, 90,000 by default and at most 10 minutes
     */
    timeout?: number;
    /**
     * TLS options, such as `ca`
     */
    tls?: AppAccess["tls"];
};
export type Use = {
    room: string;
    method: string;
    args: unknown[];
    key?: string;
    region?: string;
};
/** The error of a repeated call whose first run succeeded, but whose result is no longer stored. A webhook can treat it as success. */
export declare class AlreadyAppliedError extends Error {
    name: string;
}
/**
 * Returns a typed client for the rooms' methods. Write `connectServer<typeof rooms>()`. Use it only on a server, because it needs the app's
 * secret. It keeps no connection open, so it needs no `await` and no `close`. If your rooms import each other with `.ts` extensions, set
 * `allowImportingTsExtensions` in the server's tsconfig.json.
 * @template Rooms
 * @param {ServerOptions} [options]
 * @returns {ServerClient<Rooms>}
 */
export declare function connectServer<Rooms>(options?: ServerOptions): ServerClient<Rooms>;
