export type Ports = {
    client: number;
    tunnel: number;
    tcp: number;
    admin: number;
};
/** @import { Socket } from "node:net" */
/** Ports on 127.0.0.1. @typedef {{ client: number, tunnel: number, tcp: number, admin: number }} Ports */
export declare const HOST = "127.0.0.1";
/** Starts the node unless it is running. The node ends with this process, and does not keep the process alive. */
export declare function sharedNode(): Promise<Ports>;
/** Resolves when the node has noticed the end of all tunnels of an app. @param {Ports} ports @param {string} app */
export declare function awaitNoTunnel(ports: Ports, app: string): Promise<void>;
