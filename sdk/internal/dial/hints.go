package dial

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/quic-go/quic-go"

	"github.com/trunkline-edge/trunkline/wire"
)

// devIssuer is the name of the CA that `trunkline dev` generates.
const devIssuer = "Trunkline dev"

// AddCertHint returns err with the advice to trust the node's CA if an unknown CA signed the node's certificate, and otherwise unchanged.
func AddCertHint(err error) error {
	unknown, ok := errors.AsType[x509.UnknownAuthorityError](err)
	switch {
	case !ok:
		return err
	case unknown.Cert != nil && unknown.Cert.Issuer.CommonName == devIssuer:
		return fmt.Errorf("%w; add the node's CA to RootCAs or SSL_CERT_FILE ('trunkline dev' prints the path of its CA file)", err)
	}
	return fmt.Errorf("%w; add the node's CA to RootCAs or SSL_CERT_FILE", err)
}

var portHints = map[string]string{
	"ws":   "check the port (default 443, or 8080 for 'trunkline dev'), or use wss:// for TLS",
	"wss":  "check the port (default 443), or use ws:// for plain WebSockets",
	"quic": "check the UDP port (default 443)",
	"tcp":  "check the port (default 7148), or use tls:// for TLS",
	"tls":  "check the port (default 7148), or use tcp:// for plain TCP",
}

// PortHint returns the advice for a client's address that seems to have the wrong port. It names the default port of the address's scheme
// and, except for QUIC, suggests the scheme's counterpart with or without TLS, such as wss:// for ws://.
func PortHint(addr string) string {
	scheme, _, _ := strings.Cut(addr, ":")
	return portHints[scheme]
}

// SuggestsWrongPort reports whether a network error is typical of a port that serves another protocol: silence over QUIC, an answer that is
// not TLS or has the wrong magic bytes, an EOF, or a failed read that is no timeout.
func SuggestsWrongPort(err error) bool {
	_, isSilent := errors.AsType[*quic.IdleTimeoutError](err)
	_, isNotTLS := errors.AsType[tls.RecordHeaderError](err)
	if isSilent || isNotTLS || errors.Is(err, io.EOF) || errors.Is(err, wire.ErrMagic) {
		return true
	}
	broken, ok := errors.AsType[*net.OpError](err)
	return ok && broken.Op == "read" && !broken.Timeout()
}
