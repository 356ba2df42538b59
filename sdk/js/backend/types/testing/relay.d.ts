import type { PlayerRegions } from "./regions.js";
/** @import { AddressInfo, Socket } from "node:net" */
/** @import { PlayerRegions } from "./regions.js" */
/** A local TCP proxy that carries a test backend's tunnel to the node, and counts the backend's data, until it is cut to fake a crash. */
export declare class Relay {
    #private;
    /** The number of chunks of data that the relay has received from the backend. It keeps rising, because the backend sends heartbeats. */
    reads: number;
    /** @param {number} port the node's tunnel port @param {PlayerRegions} regions @param {() => void} onRead */
    constructor(port: number, regions: PlayerRegions, onRead: () => void);
    /** Starts listening on a free local port, and returns the address that the backend dials in place of the node's. */
    listen(): Promise<string>;
    /** Ends all connections, and refuses new ones. It keeps the port, so that the backend cannot reach another test's relay. */
    cut(): void;
    close(): void;
}
