package wire

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/sha256"
)

// tokenKeyLabel separates the token key from other keys derived from an app's secret.
const tokenKeyLabel = "trunkline app token key 1"

// TokenKeyOf derives the key that an app's own servers sign tokens with. Its seed is HKDF-SHA-256 of the secret without a salt.
// Nodes know the public half only.
func TokenKeyOf(secret string) ed25519.PrivateKey {
	seed, err := hkdf.Key(sha256.New, []byte(secret), nil, tokenKeyLabel, ed25519.SeedSize)
	if err != nil {
		panic("wire: " + err.Error()) // only a length above 8,160 bytes is an error
	}
	return ed25519.NewKeyFromSeed(seed)
}
