export type Ports = {
    client: number;
    tunnel: number;
    tcp: number;
    admin: number;
};
/** @import { Socket } from "node:net" */
/** Ports on 127.0.0.1. @typedef {{ client: number, tunnel: number, tcp: number, admin: number }} Ports */
export declare const HOST = "127.0.0.1";
/**
 * Starts the node unless it is running, and resolves with its ports. It rejects if the node fails, or is not ready after START_MS. The node
 * ends with this process, and does not keep it alive.
 */
export declare function sharedNode(): Promise<Ports>;
/**
 * Polls the node's admin API, and resolves when it lists no connected backend of an app.
 * @param {Ports} ports @param {string} app
 */
export declare function awaitNoTunnel(ports: Ports, app: string): Promise<void>;
/**
 * Runs one of a rollout's checks on an app's connected backend, and waits for the result. admin/checks.go describes both objects.
 * @param {Ports} ports @param {string} app @param {object} request
 * @returns {Promise<{ outcome: string, failedHandler?: string, failures?: { handler: string, function?: string }[] }>}
 */
export declare function checkBackend(ports: Ports, app: string, request: object): Promise<{
    outcome: string;
    failedHandler?: string;
    failures?: {
        handler: string;
        function?: string;
    }[];
}>;
