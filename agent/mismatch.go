package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
)

const (
	// mismatchTTL is how long the agent caches its test of which protocol a server speaks. Servers log such tests as errors.
	mismatchTTL = time.Minute
	// http2Greeting is a client's preface and an empty SETTINGS frame, as in RFC 9113 §3.4. A server begins with SETTINGS too.
	http2Greeting   = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + "\x00\x00\x00\x04\x00\x00\x00\x00\x00"
	http2HeaderSize = 9
	http2Settings   = 4
)

var (
	errOnlyHTTP2 = errors.New("the server speaks only HTTP/2, as gRPC servers do, but the agent needs HTTP/1.1; " +
		"enable that in the server, and use gRPC-Web or Connect instead of gRPC")
	errOffersOnlyHTTP2 = errors.New("the server offers only HTTP/2 over TLS, but the agent needs HTTP/1.1; " +
		"enable that in the server, as with the option allowHTTP1 of Node.js")
	errNeedsTLS = errors.New("the server expects TLS; use https or wss in the agent's URL, or turn TLS off in the server")
	errLacksTLS = errors.New("the server does not use TLS; use http or ws in the agent's URL")
)

// mismatchSearch finds out whether a server that has given no valid response speaks another protocol than the agent: only HTTP/2, or TLS
// where the agent uses none, or the reverse. It caches its results, and is safe for concurrent use.
type mismatchSearch struct {
	server *upstream // constant

	afterFailure, afterRefusal searchResult
}

// searchResult caches the protocol mismatch that a search has found, or its absence, for mismatchTTL. It is safe for concurrent use.
type searchResult struct {
	mu      sync.Mutex // guards the fields below, and is held during a search
	found   error      // the last result
	foundAt time.Time
}

func (r *searchResult) get(ctx context.Context, search func(context.Context) error) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	if time.Since(r.foundAt) >= mismatchTTL {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), answerTimeout) // other clients share the result
		defer cancel()
		r.found = search(ctx)
		r.foundAt = time.Now()
	}
	return r.found
}

// explain returns an error that describes the protocol mismatch behind a failed request or upgrade, or nil if there is none. A reply that
// is not TLS means errLacksTLS, and a failed connect, a timeout, an HTTP status or a hang means no mismatch. For any other failure, it
// tests the server, and caches that result.
func (m *mismatchSearch) explain(ctx context.Context, failure error) error {
	if _, isPlain := errors.AsType[tls.RecordHeaderError](failure); isPlain {
		return errLacksTLS
	}
	if isUnreached(failure) || isTimeout(failure) || hasStatus(failure) || errors.Is(failure, errServerHung) {
		return nil
	}
	return m.afterFailure.get(ctx, m.search)
}

// explainStatus returns errOffersOnlyHTTP2 if the status is 403 and the server offers only HTTP/2 over TLS, and otherwise nil. Node.js
// answers a client of HTTP/1.1 in that way. Most 403 responses are the server's own decision, so this search makes only handshakes,
// sends no request, and caches its result.
func (m *mismatchSearch) explainStatus(ctx context.Context, status int) error {
	if status != http.StatusForbidden {
		return nil
	}
	return m.afterRefusal.get(ctx, func(ctx context.Context) error {
		home, err := roomURL(m.server.url, "")
		addr := m.server.health.addr
		if err == nil && home.Scheme == "wss" && refusesHTTP1(ctx, addr) && speaksHTTP2(ctx, addr, true) {
			return errOffersOnlyHTTP2
		}
		return nil
	})
}

// search tests the server, and returns an error if it speaks only HTTP/2 or expects TLS, or else nil. It tries those protocols only if
// HTTP/1.1 fails at probePath too, because many servers reject a single request by dropping its connection.
func (m *mismatchSearch) search(ctx context.Context) error {
	home, err := roomURL(m.server.url, "")
	if err != nil {
		return nil
	}

	_, err = m.server.get(ctx, &url.URL{Scheme: home.Scheme, Host: home.Host, Path: probePath}, http.Header{})
	isSecure := home.Scheme == "wss"
	switch addr := m.server.health.addr; {
	case err == nil || isUnreached(err) || ctx.Err() != nil:
		return nil
	case speaksHTTP2(ctx, addr, isSecure):
		return errOnlyHTTP2
	case !isSecure && speaksTLS(ctx, addr):
		return errNeedsTLS
	}
	return nil
}

// refusesHTTP1 makes a TLS handshake that offers only HTTP/1.1, and reports whether the server rejects it for that protocol.
func refusesHTTP1(ctx context.Context, addr string) bool {
	conn, err := (&tls.Dialer{NetDialer: fakenet.Dialer(0), Config: &tls.Config{NextProtos: []string{"http/1.1"}}}).DialContext(ctx, "tcp", addr)
	if err == nil {
		_ = conn.Close()
		return false
	}
	return strings.Contains(err.Error(), "no application protocol") // package tls exports no type for a peer's alert
}

func speaksHTTP2(ctx context.Context, addr string, isSecure bool) bool {
	dial := fakenet.Dialer(0).DialContext
	if isSecure {
		dial = (&tls.Dialer{NetDialer: fakenet.Dialer(0), Config: &tls.Config{NextProtos: []string{"h2"}}}).DialContext
	}
	conn, err := dial(ctx, "tcp", addr)
	if err != nil {
		return false
	}
	defer conn.Close()

	_ = conn.SetDeadline(time.Now().Add(answerTimeout / 2)) // leaves time for speaksTLS
	_, _ = io.WriteString(conn, http2Greeting)              // the read reports a broken connection
	var header [http2HeaderSize]byte
	_, err = io.ReadFull(conn, header[:])
	return err == nil && header[3] == http2Settings && string(header[5:]) == "\x00\x00\x00\x00" // on stream 0
}

func speaksTLS(ctx context.Context, addr string) bool {
	conn, err := (&tls.Dialer{NetDialer: fakenet.Dialer(0)}).DialContext(ctx, "tcp", addr)
	if err == nil {
		_ = conn.Close()
	}
	_, hasCertificate := errors.AsType[*tls.CertificateVerificationError](err)
	return err == nil || hasCertificate
}
