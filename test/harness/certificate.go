package harness

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// TLSFlags generates a self-signed certificate for localhost and the given IP addresses. It returns the flags that make a node
// use it, which also enable QUIC, and the certificate's file.
func TLSFlags(t *testing.T, ips ...string) (flags []string, certFile string) {
	t.Helper()
	certFile, keyFile, err := WriteCertificate(t.TempDir(), ips...)
	Check(t, err)
	return []string{"--tls", "both", "--tls-cert", certFile, "--tls-key", keyFile}, certFile
}

// WriteCertificate writes a self-signed certificate for localhost and the given IP addresses into dir, together with its key.
func WriteCertificate(dir string, ips ...string) (certFile, keyFile string, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", "", err
	}
	c := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(24 * time.Hour), DNSNames: []string{"localhost"}}
	for _, ip := range ips {
		c.IPAddresses = append(c.IPAddresses, net.ParseIP(ip))
	}
	der, certErr := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	keyDER, keyErr := x509.MarshalPKCS8PrivateKey(key)
	certFile, keyFile = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	return certFile, keyFile, errors.Join(certErr, keyErr,
		os.WriteFile(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600),
		os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}), 0o600),
	)
}
