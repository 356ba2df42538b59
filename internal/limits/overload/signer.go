package overload

import (
	"crypto"
	"crypto/tls"
	"io"
)

// LimitSigning returns a copy of config whose certificates sign only in a slot. It is for the handshakes of QUIC and DTLS, which their
// libraries run, and in which the signature is the one step that a caller can delay. config must have GetCertificate.
func (s *Slots) LimitSigning(config *tls.Config) *tls.Config {
	limited, inLine := config.Clone(), make(chan struct{}, s.size)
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
	// inLine limits the signers that wait for a slot. A TCP client needs a slot for each step, and would be behind all of them each time.
	inLine chan struct{}
}

func (s signer) Sign(random io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	s.inLine <- struct{}{}
	defer func() { <-s.inLine }()
	slot := s.slots.Take()
	defer s.slots.Release(slot)
	return s.Signer.Sign(random, digest, opts)
}
