package trust

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/hex"
	"errors"
	"fmt"
)

// ErrSealed is returned for data that is damaged, or was encrypted with a secret that the cluster has dropped.
var ErrSealed = errors.New("data cannot be decrypted with any of the cluster's secrets")

// sealedID is the length of the secret's ID at the start of sealed data.
const sealedID = 8

// Sealed is the number of bytes that Seal adds: the secret's ID, a nonce and a tag.
const Sealed = sealedID + 12 + 16

// Seal encrypts data under the primary secret with AES-256-GCM. Open must be called with the same name.
func (k *Keys) Seal(name string, data []byte) []byte {
	s := k.Primary()
	id, _ := hex.DecodeString(string(s.ID()))
	return s.sealer().Seal(id, nil, data, []byte(name))
}

// Open decrypts the result of Seal. It returns ErrSealed if the data is damaged or its secret was dropped.
func (k *Keys) Open(name string, sealed []byte) ([]byte, error) {
	s, ok := k.Secret(SealedBy(sealed))
	if !ok {
		return nil, ErrSealed
	}
	data, err := s.sealer().Open(nil, nil, sealed[sealedID:], []byte(name))
	if err != nil {
		return nil, ErrSealed
	}
	return data, nil
}

// SealedBy returns the ID of the secret that encrypted the data.
func SealedBy(sealed []byte) KeyID {
	return KeyID(hex.EncodeToString(sealed[:min(sealedID, len(sealed))]))
}

func (s Secret) sealer() cipher.AEAD {
	block, err := aes.NewCipher(s.derive(labelSeal, 32))
	if err == nil {
		var aead cipher.AEAD
		if aead, err = cipher.NewGCMWithRandomNonce(block); err == nil {
			return aead
		}
	}
	panic(fmt.Sprintf("trust: %v", err)) // AES fails only for an invalid key size
}
