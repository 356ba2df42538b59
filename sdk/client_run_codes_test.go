package sdk

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/quic-go/quic-go"

	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/wire"
)

// quicListener accepts the first stream of each QUIC connection as a net.Conn.
type quicListener struct{ *quic.Listener }

type quicConn struct {
	*quic.Stream
	conn *quic.Conn
}

func (l quicListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept(context.Background())
	if err != nil {
		return nil, err
	}
	stream, err := conn.AcceptStream(conn.Context())
	return quicConn{stream, conn}, err
}

func (c quicConn) LocalAddr() net.Addr  { return c.conn.LocalAddr() }
func (c quicConn) RemoteAddr() net.Addr { return c.conn.RemoteAddr() }
func (c quicConn) Close() error         { return c.conn.CloseWithError(0, "") }

// runBareClient runs a client without callbacks until stop is called. The channel receives the result of Run.
func runBareClient(t *testing.T, addr string) (ended chan error, stop func()) {
	t.Helper()
	c, err := NewClient(ClientConfig{
		Addrs: []string{addr}, App: testApp, Room: "5", TLS: &tls.Config{InsecureSkipVerify: true}, Dial: memnet.DialFunc(t),
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(cancel)
	ended = make(chan error, 1)
	go func() { ended <- c.Run(ctx) }()
	return ended, cancel
}

// The client follows a close code's reconnect policy on every transport, both during and after the handshake.
func TestClientHonoursCodesOnEveryTransport(t *testing.T) {
	t.Parallel()
	for _, code := range []wire.Code{
		wire.CodeNormal, wire.CodeGoingAway, wire.CodeRoomNotFound, wire.CodeNoBackend, wire.CodeBadToken, wire.CodeUndelivered, 4250, 4750,
	} {
		for _, late := range []bool{false, true} {
			for transport, web := range map[string]bool{"websocket": true, "tcp": false} {
				t.Run(fmt.Sprintf("%s/%d/late=%v", transport, code, late), func(t *testing.T) {
					memnet.Test(t, func(t *testing.T) { checkClientHonoursCode(t, newFakeNode(t, web), code, late) })
				})
			}
			// The client opens its own UDP socket, so QUIC needs the real clock.
			t.Run(fmt.Sprintf("quic/%d/late=%v", code, late), func(t *testing.T) {
				checkClientHonoursCode(t, serveNode(t, quicListener{newQUICNode(t).ln}, false), code, late)
			})
		}
	}
}

func checkClientHonoursCode(t *testing.T, n *fakeNode, code wire.Code, late bool) {
	ended, stop := runBareClient(t, n.addr())
	peer := n.nextClient(t)
	if late {
		peer.accept(1, 1)
		peer.send(wire.Frame{Type: wire.Close, Code: code, Payload: []byte("because")})
	} else {
		peer.reject(code, "because")
	}
	if code.Reconnect() != wire.ReconnectNever {
		n.nextClient(t)
		stop()
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
		return
	}
	var closed *CloseError
	if err := <-ended; !errors.As(err, &closed) || closed.Code != code || closed.Reason != "because" {
		t.Fatalf("Run returned %v", err)
	}
}

// If a proxy rejects the WebSocket upgrade, the client treats the HTTP status like the matching close code.
func TestRejectedUpgradeMapsToACloseCode(t *testing.T) {
	for status, final := range map[int]bool{401: true, 404: false, 429: false, 503: false} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			asked := make(chan struct{}, 100)
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				asked <- struct{}{}
				w.WriteHeader(status)
			}))
			defer s.Close()
			ended, stop := runBareClient(t, "ws://"+s.Listener.Addr().String())
			<-asked
			if !final {
				<-asked
				stop()
			}
			var closed *CloseError
			if err := <-ended; final != (errors.As(err, &closed) && closed.Code == wire.CodeBadToken) {
				t.Errorf("Run returned %v", err)
			}
		})
	}
}
