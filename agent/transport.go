package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
	"github.com/trunkline-edge/trunkline/internal/network/neterr"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	maxIdleConns = 256
	// idleConnTimeout is how long the agent keeps an idle HTTP connection to the server. It is shorter than the idle timeouts of servers,
	// such as Gunicorn's 2 s. Otherwise a request could fail because the server closes its connection at that moment.
	idleConnTimeout = 1500 * time.Millisecond
	// bodyBatchSize is the largest write of a request's body.
	bodyBatchSize = wire.RequestWindow / 4
)

// newTransport returns the HTTP transport for requests to the server. It dials httpConns, limits idle connections and the size of
// response headers, uses no proxy, and does not ask for compression.
func newTransport() *http.Transport {
	return &http.Transport{
		DialContext: dialHTTP, TLSHandshakeTimeout: serverTimeout, DisableCompression: true,
		MaxIdleConnsPerHost: maxIdleConns, IdleConnTimeout: idleConnTimeout, MaxResponseHeaderBytes: 256 << 10,
	}
}

// probeTransport reuses no connection. A WebSocket server may reject a probe and never read that connection again, so that a client's
// request would hang on it.
var probeTransport = func() *http.Transport {
	transport := newTransport()
	transport.DisableKeepAlives = true
	return transport
}()

// httpConn is an HTTP connection to the server. It has a context that ends when it is closed, and a flag that says whether the server may
// have read a request. It hides most write errors, so that the transport still reads an early response.
type httpConn struct {
	net.Conn
	ctx    context.Context // ends with Close
	cancel context.CancelFunc

	hasDelivered atomic.Bool // a write has begun since this was cleared, and nothing shows that the server has left it unread
}

func dialHTTP(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := fakenet.Dialer(serverTimeout).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	_ = conn.(*net.TCPConn).SetWriteBuffer(2 * bodyBatchSize) // a larger buffer would hide the progress of a server that reads slowly
	c := &httpConn{Conn: conn}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c, nil
}

// httpConnOf returns the httpConn behind a connection that the transport reports, and removes its TLS layer if it has one.
func httpConnOf(conn net.Conn) *httpConn {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	return conn.(*httpConn)
}

// Write writes to the server, and sets hasDelivered to whether that has worked. Unless the agent itself has closed the connection, it
// reports success even after a failure, and leaves that error to Read. A server that refuses a body responds and closes, and after a
// failed write the transport would discard that response.
func (c *httpConn) Write(p []byte) (int, error) {
	c.hasDelivered.Store(true)
	n, err := c.Conn.Write(p)
	if err != nil {
		c.hasDelivered.Store(false)
	}
	if errors.Is(err, net.ErrClosed) {
		return n, err
	}
	return len(p), nil
}

func (c *httpConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if errors.Is(err, neterr.ConnReset) {
		c.hasDelivered.Store(false)
	}
	return n, err
}

// ReadFrom writes a request's body to the server in batches of bodyBatchSize. The transport calls it for a body of known length.
func (c *httpConn) ReadFrom(body io.Reader) (int64, error) { return copyBody(c, body) }

func (c *httpConn) Close() error {
	defer c.cancel()
	return c.Conn.Close()
}

var bodyBatches = sync.Pool{New: func() any { return new([bodyBatchSize]byte) }}

// copyBody copies body to w like io.Copy, but through a larger, pooled buffer of bodyBatchSize. It calls neither ReadFrom nor WriteTo.
func copyBody(w io.Writer, body io.Reader) (int64, error) {
	batch := bodyBatches.Get().(*[bodyBatchSize]byte)
	defer bodyBatches.Put(batch)
	return io.CopyBuffer(struct{ io.Writer }{w}, struct{ io.Reader }{body}, batch[:])
}
