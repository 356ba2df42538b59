package trust

import (
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
)

const secretSize = 32 // bytes

// HKDF labels of the keys that are derived from a secret. Never reuse a label for another purpose.
const (
	labelID        = "trunkline key id 1"
	labelGossip    = "trunkline gossip 1"
	labelProof     = "trunkline peer proof 1"
	labelTickets   = "trunkline session tickets 1"
	labelCookies   = "trunkline console cookies 1"
	labelSeal      = "trunkline sealing 1"
	labelQUICToken = "trunkline quic address tokens 1"
	labelQUICReset = "trunkline quic stateless resets 1"
)

// Secret is one secret of a cluster. Printing, logging or marshaling it yields "***".
type Secret struct{ bytes [secretSize]byte }

// KeyID is the public fingerprint of a secret: 16 lowercase hex digits.
type KeyID string

// NewSecret returns a random secret.
func NewSecret() Secret {
	var s Secret
	_, _ = rand.Read(s.bytes[:]) // crypto/rand never fails
	return s
}

// ParseSecret decodes a secret from base64url, as Reveal returns it. It fails unless the text encodes exactly 32 bytes.
func ParseSecret(text string) (Secret, error) {
	var s Secret
	b, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil || len(b) != secretSize {
		return Secret{}, errors.New("invalid secret: want 43 characters of base64url (32 bytes)")
	}
	copy(s.bytes[:], b)
	return s, nil
}

// Reveal returns the secret in base64url. The result must never be logged.
func (s Secret) Reveal() string { return base64.RawURLEncoding.EncodeToString(s.bytes[:]) }

// ID returns the fingerprint of the secret.
func (s Secret) ID() KeyID { return KeyID(hex.EncodeToString(s.derive(labelID, 8))) }

func (s Secret) derive(label string, size int) []byte {
	key, err := hkdf.Key(sha256.New, s.bytes[:], nil, label, size)
	if err != nil {
		panic(fmt.Sprintf("trust: derive %d bytes: %v", size, err)) // HKDF fails only if size exceeds 255 times the hash length
	}
	return key
}

// String implements fmt.Stringer. It returns "***" in place of the secret.
func (Secret) String() string { return "***" }

// GoString implements fmt.GoStringer. It returns "***" in place of the secret.
func (Secret) GoString() string { return "***" }

// LogValue implements slog.LogValuer. It returns "***" in place of the secret.
func (Secret) LogValue() slog.Value { return slog.StringValue("***") }

// MarshalText implements encoding.TextMarshaler. It returns "***" in place of the secret.
func (Secret) MarshalText() ([]byte, error) { return []byte("***"), nil }

// Format implements fmt.Formatter. It prints "***" in place of the secret for every verb, including %x and %q.
func (Secret) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte("***")) }
