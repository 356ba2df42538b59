package overload

import (
	"crypto"
	"crypto/tls"
	"io"
)

// LimitSigning returns a copy of config whose certificates wait for one of the slots before they sign, and hold it meanwhile. It is for the
// handshakes of QUIC and DTLS. Their libraries run those handshakes, and the signature is the only step that a caller can delay. config
// must have GetCertificate.
func (s *Slots) LimitSigning(config *tls.Config) *tls.Config {
	limited := config.Clone()
	inLine := make(chan struct{}, s.size)
	limited.GetCertificate = func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		cert, err := config.GetCertificate(hello)
		if cert == nil || err != nil {
			return cert, err
		}

		own := *cert
		if key, ok := cert.PrivateKey.(crypto.Signer); ok {
			own.PrivateKey = signer{key, s, inLine}
		}
		return &own, nil
	}
	return limited
}

type signer struct {
	crypto.Signer
	slots *Slots
	// inLine is a semaphore that limits how many QUIC and DTLS handshakes may wait for a slot to sign. A TCP client needs a slot for each
	// step of its handshake, and would otherwise queue behind all of them each time.
	inLine chan struct{}
}

func (s signer) Sign(random io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	s.inLine <- struct{}{}
	defer func() { <-s.inLine }()
	slot := s.slots.Take()
	defer s.slots.Release(slot)
	return s.Signer.Sign(random, digest, opts)
}
