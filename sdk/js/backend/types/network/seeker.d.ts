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
/** Probes other nodes in rounds during one tunnel's life, and gives the backend a connection to a nearer node that has stayed ready. */
export declare class Seeker {
    #private;
    /** @param {SeekerContext} context @param {{ tunnel: Tunnel, address: string, dialed?: Dialed }} current */
    constructor(context: SeekerContext, { tunnel, address, dialed }: {
        tunnel: Tunnel;
        address: string;
        dialed?: Dialed;
    });
    /**
     * Probes nodes at intervals, and resolves with a connection to a nearer one, at a moment when the tunnel can end without cutting a
     * request. It resolves with undefined if the signal aborts, the backend stops, or it has no reason to move, as when its node is near.
     * @param {AbortSignal} signal
     */
    find(signal: AbortSignal): Promise<Probed | undefined>;
    /**
     * Backs off after the node that `find` has returned has not accepted the backend. It drops all measurements, asks the backoff anew how
     * long a nearer node must have been ready before a move, and logs a warning.
     * @param {string} address @param {Error} error
     */
    failed(address: string, error: Error): void;
}
/** Suppresses Node's warning about too many listeners on a signal. @param {AbortSignal} signal */
export declare function allowManyListeners(signal: AbortSignal): void;
