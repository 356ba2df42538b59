package trust

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/hex"
	"errors"
	"fmt"
)

// ErrDecrypt is returned for data that is damaged, or was encrypted with a secret that the cluster has dropped.
var ErrDecrypt = errors.New("data cannot be decrypted with any of the cluster's secrets")

// keyIDSize is the length in bytes of the key ID that prefixes sealed data.
const keyIDSize = 8

// SealOverhead is the number of bytes that Seal adds: the secret's ID, a nonce and a tag.
const SealOverhead = keyIDSize + 12 + 16

// Seal encrypts data with AES-256-GCM, using a key derived from the primary secret, and returns the result prefixed with that secret's ID.
// The name is authenticated too, so Open must be called with the same name.
func (k *Keys) Seal(name string, data []byte) []byte {
	s := k.Primary()
	id, _ := hex.DecodeString(string(s.ID()))
	return s.newAEAD().Seal(id, nil, data, []byte(name))
}

// Open decrypts the result of Seal. It returns ErrDecrypt if the data is damaged, the name differs or the secret was
// dropped.
func (k *Keys) Open(name string, sealed []byte) ([]byte, error) {
	s, ok := k.Secret(SealingKeyID(sealed))
	if !ok {
		return nil, ErrDecrypt
	}
	data, err := s.newAEAD().Open(nil, nil, sealed[keyIDSize:], []byte(name))
	if err != nil {
		return nil, ErrDecrypt
	}
	return data, nil
}

// SealingKeyID returns the ID of the secret that encrypted the data, which Seal has put in the first 8 bytes.
func SealingKeyID(sealed []byte) KeyID {
	return KeyID(hex.EncodeToString(sealed[:min(keyIDSize, len(sealed))]))
}

func (s Secret) newAEAD() cipher.AEAD {
	block, err := aes.NewCipher(s.derive(labelSeal, 32))
	if err == nil {
		var aead cipher.AEAD
		if aead, err = cipher.NewGCMWithRandomNonce(block); err == nil {
			return aead
		}
	}
	panic(fmt.Sprintf("trust: create AES-GCM cipher: %v", err)) // AES fails only for an invalid key size
}
