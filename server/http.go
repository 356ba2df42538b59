package server

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/connlimit"
	"github.com/trunkline-edge/trunkline/internal/pipe"
)

const (
	// shortRequestTimeout is the read and write timeout for ACME challenges, and for requests to a node that is still
	// joining.
	shortRequestTimeout = 5 * time.Second
	maxACMEConns        = 1024
	maxJoiningConns     = 64
)

// serveShortRequests serves one HTTP request per connection until ctx is canceled.
func (n *node) serveShortRequests(ctx context.Context, ln net.Listener, h http.Handler, maxConns int) error {
	server := &http.Server{
		Handler: h, ReadTimeout: shortRequestTimeout, WriteTimeout: shortRequestTimeout, MaxHeaderBytes: 12 << 10,
		ErrorLog: slog.NewLogLogger(n.log.Handler(), slog.LevelDebug),
	}
	server.SetKeepAlivesEnabled(false)
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stop()
	if err := server.Serve(connlimit.Listener(ln, maxConns)); ctx.Err() == nil {
		return err
	}
	return nil
}

// serveWhileJoining responds to health checks on the client port until stop is called. The listeners then stay open, so that
// n.client can take them over. Calling stop more than once is safe.
func (n *node) serveWhileJoining(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for _, ln := range n.sockets.tcp["client"] {
		tcp := ln.(*net.TCPListener)
		ln = borrowedListener{tcp}
		if n.tls != nil {
			ln = tlsListener{ln, n.tls, func(net.Addr) bool { return n.cfg.TLS != "on" }}
		}
		wg.Go(func() {
			if err := n.serveShortRequests(ctx, ln, http.HandlerFunc(respondJoining), maxJoiningConns); err != nil {
				n.log.Warn("cannot serve health checks until the node has joined", "err", err)
			}
			_ = tcp.SetDeadline(time.Time{})
		})
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

func respondJoining(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	if r.URL.Path == "/livez" && (r.Method == http.MethodGet || r.Method == http.MethodHead) {
		_, _ = io.WriteString(w, `{"status":"ok"}`)
		return
	}
	w.Header().Set("Retry-After", "1")
	w.WriteHeader(http.StatusServiceUnavailable)
	_, _ = io.WriteString(w, `{"code":"not_ready","message":"The node has not joined its cluster yet. Try again shortly."}`)
}

// borrowedListener lets an http.Server use a listener temporarily. Close interrupts Accept but leaves the socket open.
type borrowedListener struct{ *net.TCPListener }

func (l borrowedListener) Close() error { return l.SetDeadline(time.Unix(1, 0)) }

// adminListeners returns the listeners for the admin API. They use TLS if the node has TLS enabled and at least one listener
// is reachable from other machines. Plain HTTP is still accepted from loopback, so that `trunkline health` works without
// flags.
func (n *node) adminListeners() []net.Listener {
	isLoopback := func(addr net.Addr) bool { return addr.Network() == "unix" || addr.(*net.TCPAddr).IP.IsLoopback() }
	list := slices.Clone(n.sockets.tcp["admin"])
	if n.tls != nil && slices.ContainsFunc(list, func(ln net.Listener) bool { return !isLoopback(ln.Addr()) }) {
		for i := range list {
			list[i] = tlsListener{list[i], n.tls, isLoopback}
		}
	} else if n.dev != nil {
		for i := range list {
			list[i] = devAdminListener{list[i], n.warnOfWrongPort}
		}
	}
	return list
}

// tlsListener accepts TLS connections, and also plain connections from addresses that allowPlain approves.
type tlsListener struct {
	net.Listener
	config     *tls.Config
	allowPlain func(remote net.Addr) bool
}

func (l tlsListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if !l.allowPlain(c.RemoteAddr()) {
		return tls.Server(c, l.config), nil
	}
	return optionalTLSConn{c, sync.OnceValue(func() net.Conn {
		buffered := bufferedConn{c, bufio.NewReader(c)}
		if first, err := buffered.r.Peek(1); err == nil && pipe.IsTLS(first[0]) {
			return tls.Server(buffered, l.config)
		}
		return buffered
	})}, nil
}

// optionalTLSConn detects whether the client uses TLS. Detection waits until the first Read or Write, so that a silent
// client cannot block Accept.
type optionalTLSConn struct {
	net.Conn
	detect func() net.Conn
}

func (c optionalTLSConn) Read(b []byte) (int, error)  { return c.detect().Read(b) }
func (c optionalTLSConn) Write(b []byte) (int, error) { return c.detect().Write(b) }

type bufferedConn struct {
	net.Conn
	r *bufio.Reader
}

func (c bufferedConn) Read(b []byte) (int, error) { return c.r.Read(b) }
