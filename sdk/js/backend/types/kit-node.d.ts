export type Ports = {
    client: number;
    tunnel: number;
    tcp: number;
};
/** @import { Socket } from "node:net" */
/** Ports on 127.0.0.1. @typedef {{ client: number, tunnel: number, tcp: number }} Ports */
export declare const HOST = "127.0.0.1";
/** Starts the node unless it runs. It ends with this process, and does not keep it alive. */
export declare function sharedNode(): Promise<Ports>;
