package sdk

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/trunkline-edge/trunkline/internal/wsdial"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	minBackoff = 100 * time.Millisecond
	maxBackoff = 5 * time.Second
	// maxUrgentBackoff replaces maxBackoff while a backend has rooms, because their clients are waiting.
	maxUrgentBackoff = 500 * time.Millisecond
)

// backoff chooses the address and the delay of each connection attempt. A round tries each address once. The delay between
// rounds doubles up to maxBackoff. Jitter keeps the clients of a failed node from reconnecting all at once.
type backoff struct {
	addrs    []string
	index    int
	attempts int // addresses dialed in the current round
	delay    time.Duration
	// timeout is the backend's dial timeout. It doubles after each failed round, up to dialTimeout, in case the network or
	// DNS is slow. Clients do not use it.
	timeout time.Duration
	urgent  bool // the backend has rooms
	reached bool // a node has accepted a TCP connection in the current round
}

func newBackoff(addrs []string, inOrder bool) *backoff {
	b := &backoff{addrs: addrs, timeout: initialDialTimeout}
	if !inOrder { // with only a random start, all clients of a failed node would go to the same next one
		b.addrs = slices.Clone(addrs)
		rand.Shuffle(len(addrs), func(i, j int) { b.addrs[i], b.addrs[j] = b.addrs[j], b.addrs[i] })
	}
	return b
}

// next returns the next address and the delay before dialing it.
func (b *backoff) next() (addr string, wait time.Duration) {
	if b.attempts == len(b.addrs) {
		b.attempts = 0
		b.delay = min(max(2*b.delay, minBackoff), maxBackoff)
		if !b.urgent || !b.reached { // otherwise the network is fine, and a dead address must not hold up each round for longer
			b.timeout = min(2*b.timeout, dialTimeout)
		}
		b.reached = false
	}
	if b.urgent {
		b.delay = min(b.delay, maxUrgentBackoff)
	}
	if b.attempts++; b.attempts == 1 && b.delay > 0 {
		wait = b.delay/2 + rand.N(b.delay/2)
	}
	return b.rotate(), wait
}

// recordDial records the result of a backend's dial. A node without a lease ends the TLS handshake at once.
func (b *backoff) recordDial(err error) {
	failed, isNetwork := errors.AsType[*net.OpError](err)
	_, answered := errors.AsType[wsdial.StatusError](err)
	b.reached = b.reached || err == nil || answered || errors.Is(err, io.EOF) || isNetwork && failed.Op != "dial" && !failed.Timeout()
}

// rotate returns the next address without counting an attempt.
func (b *backoff) rotate() string {
	addr := b.addrs[b.index]
	b.index = (b.index + 1) % len(b.addrs)
	return addr
}

// prefer makes addr the next address to dial, with others as fallbacks.
func (b *backoff) prefer(addr string, others []string) {
	b.addrs, b.index = append([]string{addr}, others...), 0
}

// adaptTimeout sets the dial timeout to twice the duration of a successful dial, clamped between initialDialTimeout and
// dialTimeout. A backend on a slow network can then reconnect on its first attempt.
func (b *backoff) adaptTimeout(took time.Duration) {
	b.timeout = min(max(2*took, initialDialTimeout), dialTimeout)
}

// reset starts a new round with a short delay.
func (b *backoff) reset() {
	b.attempts, b.delay = 0, minBackoff/2
}

// applyPolicy adjusts the backoff for a close code's reconnect policy. ReconnectNow retries the same address, and
// ReconnectLater increases the delay.
func (b *backoff) applyPolicy(r wire.Reconnect) {
	switch r {
	case wire.ReconnectNow:
		b.index = (b.index + len(b.addrs) - 1) % len(b.addrs)
	case wire.ReconnectLater:
		b.attempts = len(b.addrs)
	}
}

// addCertHint adds a hint to err if an unknown CA signed the node's certificate.
func addCertHint(err error) error {
	if unknown := (x509.UnknownAuthorityError{}); errors.As(err, &unknown) {
		return fmt.Errorf("%w; add the node's CA to RootCAs or SSL_CERT_FILE ('trunkline dev' prints the path of its CA file)", err)
	}
	return err
}

var portHints = map[string]string{
	"ws":   "check the port (default 443, or 8080 for 'trunkline dev'), or use wss:// for TLS",
	"wss":  "check the port (default 443, or 8080 for 'trunkline dev'), or use ws:// for plain WebSockets",
	"quic": "check the UDP port (default 443, or 8080 for 'trunkline dev')",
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
