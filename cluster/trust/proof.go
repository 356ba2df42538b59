package trust

import (
	"crypto/hmac"
	"crypto/sha256"
)

// Proof shows that its sender knows a secret, without revealing it. It holds the secret's ID and a MAC of a challenge.
type Proof struct {
	ID  KeyID  `json:"id"`
	MAC []byte `json:"mac"`
}

// Prove returns a proof that the caller knows s: the secret's ID and an HMAC-SHA256 of the challenge under a key derived from s. The
// challenge must be unique to one direction of one connection, so that the proof cannot be replayed.
func (s Secret) Prove(challenge []byte) Proof {
	mac := hmac.New(sha256.New, s.derive(labelProof, 32))
	mac.Write(challenge)
	return Proof{ID: s.ID(), MAC: mac.Sum(nil)}
}

// Prove returns one proof per secret, because during a rotation the peer may know only some of the secrets.
func (k *Keys) Prove(challenge []byte) (proofs []Proof) {
	for _, s := range k.currentKeyring().secrets {
		proofs = append(proofs, s.Prove(challenge))
	}
	return proofs
}

// Verify reports whether any of proofs is valid for challenge, and returns the secret of the first valid one. It resolves
// key IDs with lookup and checks at most MaxSecrets proofs.
func Verify(proofs []Proof, challenge []byte, lookup func(KeyID) (Secret, bool)) (Secret, bool) {
	for _, p := range proofs[:min(len(proofs), MaxSecrets)] {
		if s, ok := lookup(p.ID); ok && hmac.Equal(p.MAC, s.Prove(challenge).MAC) {
			return s, true
		}
	}
	return Secret{}, false
}
