package auth

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strconv"
)

const maxKeys = 64

// issuerKey is an issuer's public key, with its signing algorithm and, if the key is limited to one tenant, that tenant's issuer URL.
// The key determines the algorithm, so that a forged token cannot choose a different one.
type issuerKey struct {
	public crypto.PublicKey
	alg    string
	issuer string // Entra ID limits some keys to one tenant
}

// jwk is the JSON form of a JSON Web Key (RFC 7517), with only the fields that RSA, ECDSA and Ed25519 public keys need.
type jwk struct {
	Kty string `json:"kty"`
	Use string `json:"use"`
	Alg string `json:"alg"`
	Kid string `json:"kid"`
	Crv string `json:"crv"`
	N   string `json:"n"`
	E   string `json:"e"`
	X   string `json:"x"`
	Y   string `json:"y"`

	Issuer any `json:"issuer"` // only Entra ID defines its type
}

// parseKeys parses the first maxKeys keys of a JSON Web Key Set into a map keyed by kid. It skips keys that are unsupported, weak or not
// for signing, and returns an error if none remain.
func parseKeys(raw []byte) (map[string]issuerKey, error) {
	var set struct {
		Keys []jwk `json:"keys"`
	}
	if err := json.Unmarshal(raw, &set); err != nil {
		return nil, fmt.Errorf("parse key set: %w", err)
	}

	keys := make(map[string]issuerKey)
	for i := range set.Keys[:min(len(set.Keys), maxKeys)] {
		k := &set.Keys[i]
		if k.Use != "" && k.Use != "sig" || len(k.Kid) > 256 {
			continue
		}
		if key, ok := k.publicKey(); ok {
			key.issuer, _ = k.Issuer.(string)
			keys[k.Kid] = key
		}
	}

	if len(keys) == 0 {
		return nil, errors.New("parse key set: no supported signing key; want RSA (2048 to 8192 bits), P-256, P-384 or Ed25519")
	}
	return keys, nil
}

// publicKey returns k as a public key with its signing algorithm, and reports whether it is a valid RSA, P-256, P-384 or Ed25519 key.
// An RSA key defaults to RS256, and may specify RS384, RS512 or PS256. For other key types, the curve determines the algorithm.
func (k *jwk) publicKey() (issuerKey, bool) {
	var key issuerKey
	switch k.Kty + " " + k.Crv {
	case "RSA ":
		key.alg = "RS256"
		if k.Alg == "RS384" || k.Alg == "RS512" || k.Alg == "PS256" {
			key.alg = k.Alg
		}
		key.public = k.rsaKey()
	case "EC P-256":
		key.alg = "ES256"
		key.public = k.ecdsaKey(elliptic.P256(), 32)
	case "EC P-384":
		key.alg = "ES384"
		key.public = k.ecdsaKey(elliptic.P384(), 48)
	case "OKP Ed25519":
		key.alg = "EdDSA"
		if x, err := base64.RawURLEncoding.DecodeString(k.X); err == nil && len(x) == ed25519.PublicKeySize {
			key.public = ed25519.PublicKey(x)
		}
	}

	return key, key.public != nil && (k.Alg == "" || k.Alg == key.alg)
}

func (k *jwk) rsaKey() crypto.PublicKey {
	n, err1 := base64.RawURLEncoding.DecodeString(k.N)
	e, err2 := base64.RawURLEncoding.DecodeString(k.E)
	if err1 != nil || err2 != nil || len(e) == 0 || len(e) > 4 {
		return nil
	}

	public := &rsa.PublicKey{N: new(big.Int).SetBytes(n), E: int(new(big.Int).SetBytes(e).Int64())}
	bits := public.N.BitLen()
	isBadExponent := public.E < 3 || public.E&1 == 0 || public.E > 1<<31-1
	if bits < 2048 || bits > 8192 || isBadExponent {
		return nil
	}
	return public
}

func (k *jwk) ecdsaKey(curve elliptic.Curve, size int) crypto.PublicKey {
	x, err1 := base64.RawURLEncoding.DecodeString(k.X)
	y, err2 := base64.RawURLEncoding.DecodeString(k.Y)
	if err1 != nil || err2 != nil || len(x) != size || len(y) != size {
		return nil
	}
	point := append(append([]byte{4}, x...), y...)
	public, err := ecdsa.ParseUncompressedPublicKey(curve, point)
	if err != nil {
		return nil
	}
	return public
}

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
