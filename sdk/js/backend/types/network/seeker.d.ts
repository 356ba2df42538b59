import type { Log } from "../backend.js";
import type { Target } from "./dial.js";
import type { Backoff } from "./nearer.js";
import type { Dialed, NodeDialer } from "./nodes.js";
import type { BackendRegion } from "./region.js";
import type { Tunnel } from "../tunnel/tunnel.js";
export type NodeAddress = {
    origin: Target;
    at?: string;
};
export type Probed = Dialed & {
    roundTrip: number;
};
export type SeekerContext = {
    targets: Target[];
    nodes: NodeDialer;
    region: BackendRegion;
    backoff: Backoff;
    stayAtNode: boolean;
    stopped: AbortSignal;
    log: Log;
};
/** Looks for a nearer node during one tunnel's life. */
export declare class Seeker {
    #private;
    /** @param {SeekerContext} context @param {{ tunnel: Tunnel, address: string, dialed?: Dialed }} current */
    constructor(context: SeekerContext, { tunnel, address, dialed }: {
        tunnel: Tunnel;
        address: string;
        dialed?: Dialed;
    });
    /**
     * Resolves with a connection to a nearer node, at a moment when the tunnel can end without cutting a request. It resolves with
     * undefined as soon as the signal aborts, and if the backend has nothing to gain.
     * @param {AbortSignal} signal
     */
    find(signal: AbortSignal): Promise<Probed | undefined>;
    /** Records that the node from `find` has not accepted the backend, and backs off. @param {string} address @param {Error} error */
    failed(address: string, error: Error): void;
}
/** Suppresses Node's warning about too many listeners on a signal. @param {AbortSignal} signal */
export declare function allowManyListeners(signal: AbortSignal): void;
