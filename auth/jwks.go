package auth

import (
	"crypto/ed25519"
	"encoding/base64"
	"maps"
	"slices"
	"strconv"
)

// KeyID returns the JWT key ID (kid) for a node's signing key. It joins the node's name and boot count, as in "node-a.7".
func KeyID(node string, boot uint64) string { return node + "." + strconv.FormatUint(boot, 10) }

// JWKS encodes keys, a map from kid to public key, as a JSON Web Key Set (RFC 7517). The output is sorted by kid.
func JWKS(keys map[string]ed25519.PublicKey) []byte {
	b := []byte(`{"keys":[`)
	for i, kid := range slices.Sorted(maps.Keys(keys)) {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, `{"kty":"OKP","crv":"Ed25519","alg":"EdDSA","use":"sig",`...)
		b = append(appendPair(b, "kid", kid), `,"x":"`...)
		b = base64.RawURLEncoding.AppendEncode(b, keys[kid])
		b = append(b, `"}`...)
	}
	return append(b, `]}`...)
}
