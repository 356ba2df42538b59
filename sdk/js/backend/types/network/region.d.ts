/** The region of a backend: the configured one, or else that of the nearest node that the backend has used. */
export declare class BackendRegion {
    #private;
    /** @param {Buffer} configured */
    constructor(configured: Buffer);
    /** The round trip to the node whose region the backend has adopted, or 0. */
    get distance(): number;
    /** Returns the region for a registration, or undefined to take the node's. @param {string} [remote] @param {number} [roundTrip] if it is known */
    nameAt(remote?: string, roundTrip?: number): Buffer | undefined;
    /**
     * Adopts the region of a tunnel's node as the backend's, and remembers that node's address and round trip.
     * @param {import("../tunnel/tunnel.js").Tunnel} tunnel @param {string} remote
     */
    take({ nodeRegion, heartbeatTime }: import("../tunnel/tunnel.js").Tunnel, remote: string): void;
}
