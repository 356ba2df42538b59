package trust

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/trunkline-edge/trunkline/internal/system/osfile"
)

// Identity is a node's Ed25519 key pair. It includes a self-signed certificate, because TLS needs a certificate to carry the
// public key.
type Identity struct{ cert tls.Certificate }

// OpenIdentity reads the node's private key at path, or generates and saves one if the file is missing, and returns it with a new
// self-signed certificate. If path is empty, it generates a key that exists only in memory.
func OpenIdentity(path string) (*Identity, error) {
	key, err := readKey(path)
	if path == "" || errors.Is(err, fs.ErrNotExist) {
		key, err = createKey(path)
	}
	if err != nil {
		return nil, fmt.Errorf("open node key: %w", err)
	}

	template := &x509.Certificate{NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("create node certificate: %w", err)
	}
	leaf, err := x509.ParseCertificate(der)
	return &Identity{tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}}, err
}

func readKey(path string) (ed25519.PrivateKey, error) {
	text, err := osfile.ReadPrivate(path, maxKeyFileSize)
	if err != nil {
		return nil, err
	}
	if block, _ := pem.Decode(text); block != nil {
		parsed, _ := x509.ParsePKCS8PrivateKey(block.Bytes) // drop the error, because it might quote the key
		if key, ok := parsed.(ed25519.PrivateKey); ok {
			return key, nil
		}
	}
	return nil, fmt.Errorf("%s is not an Ed25519 private key in PEM format; restore the file, or rejoin with an empty data directory", path)
}

func createKey(path string) (ed25519.PrivateKey, error) {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil || path == "" {
		return key, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return key, osfile.WritePrivate(path, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}

// KeyHash returns the SHA-256 of a certificate's public key. The table pins this hash to the node's ID.
func KeyHash(cert *x509.Certificate) [32]byte { return sha256.Sum256(cert.RawSubjectPublicKeyInfo) }

// KeyHash returns the hash of this node's public key.
func (i *Identity) KeyHash() [32]byte { return KeyHash(i.cert.Leaf) }

// TLS returns the TLS 1.3 configuration for both ends of a connection between nodes, in which each end must present one Ed25519
// certificate. The handshake only proves that the peer owns its key. The caller must decide whether to trust that key.
func (i *Identity) TLS() *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{i.cert},
		ClientAuth:             tls.RequireAnyClientCert,
		InsecureSkipVerify:     true,
		SessionTicketsDisabled: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			if n := len(s.PeerCertificates); n != 1 {
				return fmt.Errorf("peer presented %d certificates, want 1", n)
			}
			if algorithm := s.PeerCertificates[0].PublicKeyAlgorithm; algorithm != x509.Ed25519 {
				return fmt.Errorf("peer certificate has key algorithm %v, want Ed25519", algorithm)
			}
			return nil
		},
	}
}

// Format implements fmt.Formatter. It prints only the hash of the public key, so that the private key cannot leak into logs.
func (i *Identity) Format(f fmt.State, _ rune) { fmt.Fprintf(f, "node key %x", i.KeyHash()) }
