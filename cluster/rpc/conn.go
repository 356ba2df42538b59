package rpc

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/internal/base/metrics"
)

// MaxBody is the maximum size of an encoded request or response, in bytes.
const MaxBody = 1 << 20

const (
	maxCalls       = 256      // concurrent calls per connection
	connBudget     = 16 << 20 // maximum total bytes of concurrent requests per connection
	bulkThreshold  = connBudget / maxCalls
	maxJoinBody    = 16 << 10
	maxJoinCalls   = 4
	maxHeaderBytes = 4 << 10
	maxAttempts    = 3 // attempts per call, if connections break before the request is sent

	maxTimeout      = time.Minute      // upper limit on a handler's timeout
	transferTimeout = 10 * time.Second // timeout for reading a request or writing a response
	pingInterval    = 2 * time.Second  // time without incoming data before a ping is sent
	deadTimeout     = 6 * time.Second  // time without incoming data before the connection is closed
	idleTimeout     = 15 * time.Second // time without calls after which the connection is closed, which also ends its pings
)

// requestWindow is the HTTP/2 flow control window for a connection's requests, in bytes. It is smaller than a typical socket
// buffer, so that writes do not block. net/http holds a mutex while writing, so a blocked write would delay pings and stop a
// test's fake clock.
const requestWindow = 192 << 10

// http2Settings returns the HTTP/2 settings that both ends share: the limits on concurrent calls and frames, and the timeouts for pings and
// writes. They select unencrypted HTTP/2, because the node port already provides TLS.
func http2Settings() (*http.Protocols, *http.HTTP2Config) {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	return &protocols, &http.HTTP2Config{
		MaxConcurrentStreams:        maxCalls,
		StrictMaxConcurrentRequests: true,
		MaxReadFrameSize:            16 << 10,
		SendPingTimeout:             pingInterval,
		PingTimeout:                 deadTimeout - pingInterval,
		WriteByteTimeout:            transferTimeout,
	}
}

type serverConn struct {
	server  *Server
	peer    nodeport.Peer
	maxBody int64
	budget  *semaphore.Weighted
}

// Serve answers the calls on one connection over HTTP/2 until it closes or ctx ends, and then waits for the running handlers. A Join
// connection gets lower limits on the size and number of calls. Serve is a nodeport.Handler.
func (s *Server) Serve(ctx context.Context, conn net.Conn, peer nodeport.Peer) {
	defer conn.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	c := &serverConn{server: s, peer: peer, maxBody: MaxBody, budget: semaphore.NewWeighted(connBudget)}
	server := &http.Server{
		Handler:        c,
		ReadTimeout:    transferTimeout,
		IdleTimeout:    -1, // only the client can close an idle connection without losing a call
		MaxHeaderBytes: maxHeaderBytes,
		ErrorLog:       slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug), // net/http would log untrusted input
		BaseContext:    func(net.Listener) context.Context { return ctx },
		ConnState: func(_ net.Conn, state http.ConnState) {
			if state == http.StateClosed {
				cancel()
			}
		},
	}

	server.Protocols, server.HTTP2 = http2Settings()
	server.HTTP2.MaxReceiveBufferPerConnection = requestWindow
	if peer.Kind == nodeport.Join {
		c.maxBody = maxJoinBody
		server.HTTP2.MaxConcurrentStreams = maxJoinCalls
		server.HTTP2.MaxReceiveBufferPerConnection = maxJoinCalls * maxJoinBody
	}

	_ = server.Serve(&singleListener{conn: conn}) // returns at once; net/http serves conn in the background
	<-ctx.Done()
	_ = c.budget.Acquire(context.Background(), connBudget) // wait for running handlers and block new ones
}

// singleListener hands one connection to an http.Server.
type singleListener struct {
	conn     net.Conn
	accepted bool
}

func (l *singleListener) Accept() (net.Conn, error) {
	if l.accepted {
		return nil, net.ErrClosed
	}
	l.accepted = true
	return struct{ net.Conn }{l.conn}, nil // hide the concrete type, because net/http expects ALPN on a TLS connection
}

func (l *singleListener) Close() error   { return nil }
func (l *singleListener) Addr() net.Addr { return l.conn.LocalAddr() }

// Dialer is the part of a nodeport.Port that a client uses.
type Dialer interface {
	Dial(ctx context.Context, addr, nodeID string, kind nodeport.Kind) (net.Conn, error)
}

// Client calls other nodes, and keeps its connections open for reuse.
type Client struct {
	dialer Dialer
	ctx    context.Context // canceled when Run stops
	stop   context.CancelCauseFunc
	wg     sync.WaitGroup

	Stats metrics.Calls

	mu    sync.Mutex
	conns map[connKey]*clientConn
}

// connKey identifies a shared connection. Exactly one of nodeID and addr is set.
type connKey struct {
	nodeID, addr string
	bulk         bool
}

type clientConn struct {
	ctx    context.Context // ends when the connection fails or closes
	close  context.CancelCauseFunc
	budget *semaphore.Weighted

	ready chan struct{} // closed when http is set
	http  *http.ClientConn
}

// NewClient returns a client that dials on demand. The caller must call Run, which closes the connections on shutdown.
func NewClient(dialer Dialer) *Client {
	c := &Client{dialer: dialer, conns: make(map[connKey]*clientConn)}
	c.ctx, c.stop = context.WithCancelCause(context.Background())
	return c
}

// Run waits until ctx ends, and then closes all connections and waits for their goroutines. Later calls fail.
func (c *Client) Run(ctx context.Context) error {
	<-ctx.Done()
	c.mu.Lock()
	c.stop(errors.New("RPC client closed"))
	c.mu.Unlock()
	c.wg.Wait()
	return nil
}

// ownConn dials a node, for a connection that no other call shares, and waits until that connection is ready. The caller must close it.
func (c *Client) ownConn(ctx context.Context, addr, nodeID string, kind nodeport.Kind) (*clientConn, error) {
	c.mu.Lock()
	conn := c.connect(func(ctx context.Context) (net.Conn, error) { return c.dialer.Dial(ctx, addr, nodeID, kind) })
	c.mu.Unlock()
	if err := conn.waitReady(ctx); err != nil {
		conn.close(err)
		return nil, err
	}
	return conn, nil
}

// connect returns a new connection at once, and dials and runs it in the background unless the client is closed. The caller holds c.mu.
func (c *Client) connect(dial func(context.Context) (net.Conn, error)) *clientConn {
	conn := &clientConn{budget: semaphore.NewWeighted(connBudget), ready: make(chan struct{})}
	conn.ctx, conn.close = context.WithCancelCause(c.ctx)
	if c.ctx.Err() == nil {
		c.wg.Go(func() { conn.close(conn.run(dial)) })
	}
	return conn
}

// run dials the peer, starts HTTP/2, and marks the connection as ready for calls. It returns when that fails or the connection ends.
func (c *clientConn) run(dial func(context.Context) (net.Conn, error)) error {
	conn, err := dial(c.ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(c.ctx, func() { _ = conn.Close() })()

	transport := &http.Transport{
		// The connection is dialed and authenticated already, so the transport only adds HTTP/2, and the address below is a placeholder.
		DialContext:            func(context.Context, string, string) (net.Conn, error) { return conn, nil },
		IdleConnTimeout:        idleTimeout,
		MaxResponseHeaderBytes: maxHeaderBytes,
		DisableCompression:     true,
	}
	transport.Protocols, transport.HTTP2 = http2Settings()
	c.http, err = transport.NewClientConn(c.ctx, "http", "node:80")
	if err != nil {
		return err
	}
	c.http.SetStateHook(func(hc *http.ClientConn) {
		if hc.Err() != nil {
			c.close(errConnLost)
		}
	})

	close(c.ready)
	<-c.ctx.Done()
	return nil
}
