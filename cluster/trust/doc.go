// Package trust holds a node's credentials: the cluster's secrets, invites, and the node's own key pair.
//
// Every node of a cluster has the same key file:
//
//	trunkline-key 1 games
//	AQIDBAUGBwgJCgsMDQ4PEBESExQVFhcYGRobHB0eHyA
//	ZWZnaGlqa2xtbm9wcXJzdHV2d3h5ent8fX5_gIGCg4Q primary
//
// The first line has the format version and the cluster's name. Each remaining line is a secret of 32 bytes in base64url.
// The node accepts all secrets and encrypts with the primary one. A separate key is derived from the secret for each
// purpose, with HKDF-SHA256.
//
// A rotation has three steps: [Keys.Add], [Keys.Use] and [Keys.Drop]. Each step is idempotent, and must finish on all nodes before the next.
//
// The package opens no connections, does not decide which nodes are members, and starts no goroutines.
package trust
