// Verifies that a TLS certificate belongs to the host that was dialed.

import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { checkServerIdentity } from "node:tls";

/**
 * Returns a `checkServerIdentity` function for a host name or an IP address. Node's own check rejects every IPv6 address in some
 * releases, such as 22.23 and 24.17.
 * @param {string} host without brackets
 * @returns {typeof checkServerIdentity}
 */
export function identityCheckFor(host) {
  const name = host.replace(/%.*/, ""); // a certificate has no zone
  return (_, cert) => isIP(name) && new X509Certificate(cert.raw).checkIP(name) ? undefined : checkServerIdentity(name, cert);
}
