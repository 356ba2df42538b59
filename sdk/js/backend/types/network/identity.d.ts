import { checkServerIdentity } from "node:tls";
/**
 * Returns a `checkServerIdentity` function for a host name or an IP address. Node's own check rejects every IPv6 address in some
 * releases, such as 22.23 and 24.17.
 * @param {string} host without brackets
 * @returns {typeof checkServerIdentity}
 */
export declare function identityCheckFor(host: string): typeof checkServerIdentity;
