package sdk

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/trunkline-edge/trunkline/internal/redial"
	"github.com/trunkline-edge/trunkline/internal/websocket"
	"github.com/trunkline-edge/trunkline/wire"
)

// maxUrgentBackoff replaces redial.MaxDelay while a backend has rooms, because their clients are waiting.
const maxUrgentBackoff = 500 * time.Millisecond

// backoff is a backend's schedule of connection attempts, and their timeout.
type backoff struct {
	*redial.Schedule
	// timeout doubles after each failed round, up to dialTimeout, in case the network or DNS is slow.
	timeout time.Duration
	urgent  bool // the backend has rooms
	reached bool // a node has accepted a TCP connection in the current round
}

func newBackoff(addrs []string, inOrder bool) *backoff {
	return &backoff{Schedule: redial.New(addrs, inOrder), timeout: initialDialTimeout}
}

// next returns the next address and the delay before dialing it.
func (b *backoff) next() (addr string, wait time.Duration) {
	if b.RoundOver() {
		if !b.urgent || !b.reached { // otherwise the network is fine, and a dead address must not hold up each round for longer
			b.timeout = min(2*b.timeout, dialTimeout)
		}
		b.reached = false
	}
	if b.urgent {
		return b.Next(maxUrgentBackoff)
	}
	return b.Next(redial.MaxDelay)
}

// recordDial records the result of a backend's dial. A node without a lease ends the TLS handshake at once.
func (b *backoff) recordDial(err error) {
	failed, isNetwork := errors.AsType[*net.OpError](err)
	_, answered := errors.AsType[websocket.StatusError](err)
	b.reached = b.reached || err == nil || answered || errors.Is(err, io.EOF) || isNetwork && failed.Op != "dial" && !failed.Timeout()
}

// adaptTimeout sets the dial timeout to twice the duration of a successful dial, clamped between initialDialTimeout and
// dialTimeout. A backend on a slow network can then reconnect on its first attempt.
func (b *backoff) adaptTimeout(took time.Duration) {
	b.timeout = min(max(2*took, initialDialTimeout), dialTimeout)
}

// devIssuer is the name of the CA that `trunkline dev` generates.
const devIssuer = "Trunkline dev"

// addCertHint adds a hint to err if an unknown CA signed the node's certificate.
func addCertHint(err error) error {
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

// addPortHint adds a hint to a connection error that is probably caused by a wrong port.
func addPortHint(addr string, err error) error {
	var closed *CloseError
	var silent *quic.IdleTimeoutError
	var record tls.RecordHeaderError
	var broken *net.OpError
	switch {
	case errors.As(err, &closed):
		// Code 1006 means that the WebSocket upgrade was rejected by an HTTP server other than a node.
		if closed.Code != wire.CodeProtocol && closed.Code != 1006 {
			return err
		}
	case errors.As(err, &silent), errors.As(err, &record), errors.Is(err, io.EOF), errors.Is(err, wire.ErrMagic):
	case errors.As(err, &broken) && broken.Op == "read" && !broken.Timeout():
	default:
		return err
	}
	scheme, _, _ := strings.Cut(addr, ":")
	return fmt.Errorf("%w; %s", err, portHints[scheme])
}

// failureLogInterval is the minimum time between log messages about the same failing address.
const failureLogInterval = time.Minute

func tlsConfigOrDefault(given *tls.Config, roots *x509.CertPool) *tls.Config {
	if given != nil {
		return given
	}
	return &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12, ClientSessionCache: tls.NewLRUClientSessionCache(0)}
}
