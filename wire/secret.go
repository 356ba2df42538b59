package wire

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
)

// tokenKeyLabel separates the token key from other keys derived from an app's secret.
const tokenKeyLabel = "trunkline app token key 1"

// TokenKeyOf derives the key that an app's own servers use to sign tokens. The key's seed is the unsalted HKDF-SHA-256 of
// the secret. Nodes store only the public key.
func TokenKeyOf(secret string) ed25519.PrivateKey {
	seed, err := hkdf.Key(sha256.New, []byte(secret), nil, tokenKeyLabel, ed25519.SeedSize)
	if err != nil {
		panic("wire: derive token key: " + err.Error()) // HKDF fails only for keys longer than 8,160 bytes
	}
	return ed25519.NewKeyFromSeed(seed)
}

// Secret is a string that prints, logs and marshals as "***". Convert it to string to use its value.
type Secret string

// String returns "***".
func (Secret) String() string { return "***" }

// MarshalText returns "***", which hides the secret from JSON and slog.
func (Secret) MarshalText() ([]byte, error) { return []byte("***"), nil }

// Format writes "***" for every verb, including %x and %#v.
func (Secret) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte("***")) }

// NewSecret returns 32 random bytes in unpadded base64url.
func NewSecret() Secret {
	var b [32]byte
	_, _ = rand.Read(b[:]) // never fails
	return Secret(base64.RawURLEncoding.EncodeToString(b[:]))
}
