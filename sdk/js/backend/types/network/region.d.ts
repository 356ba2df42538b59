/** The region of a backend: the configured one, or else that of the nearest node that the backend has used. */
export declare class BackendRegion {
    #private;
    /** @param {Buffer} configured */
    constructor(configured: Buffer);
    /** The shortest measured round trip to the node whose region the backend has adopted, or 0 if there is no such node. */
    get distance(): number;
    /**
     * Returns the configured or adopted region to send when registering at a node, or undefined to make the backend adopt that node's region.
     * Only a backend without a configured region gets undefined: at its first node, and at a node that is not clearly farther than the one
     * whose region it has adopted. If the round trip is unknown, only that same node qualifies, and only while the region is empty.
     * @param {string} [remote] @param {number} [roundTrip] if it is known
     */
    nameAt(remote?: string, roundTrip?: number): Buffer | undefined;
    /**
     * Adopts the region of a tunnel's node as the backend's, and remembers that node's address and round trip.
     * @param {import("../tunnel/tunnel.js").Tunnel} tunnel @param {string} remote
     */
    take({ nodeRegion, heartbeatTime }: import("../tunnel/tunnel.js").Tunnel, remote: string): void;
}
