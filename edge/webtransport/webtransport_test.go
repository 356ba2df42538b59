package webtransport

import (
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/webtransport-go"
	"go.uber.org/goleak"

	"github.com/trunkline-edge/trunkline/edge/quicport"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var testApp = wire.AppIDOf("secret")

// testPort is a WebTransport echo server on loopback, with one client connection.
type testPort struct {
	*webtransport.ClientConn
	t      *testing.T
	conn   *quic.Conn
	apps   chan wire.AppID
	panics chan any
}

func newTestPort(t *testing.T, handshake time.Duration) *testPort {
	t.Helper()
	w := &testPort{t: t, apps: make(chan wire.AppID, 1), panics: make(chan any, 1)}
	cfg := quicport.Default()
	cfg.Handshake = handshake
	secure, _ := testnet.TLS()
	port, err := quicport.New(cfg, quicport.Deps{
		TLS: secure, ServeNative: func(context.Context, *quicport.Stream) {},
		Handlers: map[string]quicport.Handler{ALPN: New(cfg.Window, w.echo).Serve},
		OnPanic:  func(p any) { w.panics <- p },
	})
	if err != nil {
		t.Fatal(err)
	}
	socket := testnet.ListenUDP(t)
	testenv.Serve(t, func(ctx context.Context) error { return port.Serve(ctx, socket) })
	w.conn, err = quic.DialAddr(t.Context(), socket.LocalAddr().String(), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{ALPN}},
		&quic.Config{EnableDatagrams: true, EnableStreamResetPartialDelivery: true, RequireStreamCreditRelease: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = w.conn.CloseWithError(0, "") })
	dialer := &webtransport.Transport{ApplicationProtocols: []string{"chess.v9", protocol}}
	if w.ClientConn, err = dialer.NewClientConn(w.conn); err != nil {
		t.Fatal(err)
	}
	return w
}

func (w *testPort) echo(ctx context.Context, s *quicport.Stream, app wire.AppID) {
	w.apps <- app
	go func() {
		_, _ = io.Copy(s, s)
		_ = s.CloseWrite()
	}()
	for {
		b, err := s.ReceiveDatagram(ctx)
		if err != nil {
			return
		}
		if string(b) == "panic" {
			panic("bug")
		}
		s.SendDatagram(b)
	}
}

func (w *testPort) url(path string) string { return "https://edge" + path }

func (w *testPort) openSession() (*webtransport.Session, *webtransport.Stream) {
	w.t.Helper()
	_, session, err := w.Dial(w.t.Context(), w.url("/connect/"+testApp.String()), nil)
	if err != nil {
		w.t.Fatal(err)
	}
	stream, err := session.OpenStream()
	if err != nil {
		w.t.Fatal(err)
	}
	return session, stream
}

func TestSessionHasAStreamAndDatagrams(t *testing.T) {
	w := newTestPort(t, 10*time.Second)
	session, stream := w.openSession()
	if p := session.SessionState().ApplicationProtocol; p != protocol {
		t.Errorf("the protocol is %q", p)
	}
	if _, err := stream.Write([]byte("hello")); err != nil {
		t.Fatal(err)
	}
	if app := <-w.apps; app != testApp {
		t.Errorf("the app is %v", app)
	}
	large := strings.Repeat("x", wire.MaxDatagram)
	if err := session.SendDatagram([]byte(large)); err != nil {
		t.Fatal(err)
	}
	if b, err := session.ReceiveDatagram(t.Context()); err != nil || string(b) != large {
		t.Errorf("%d bytes came back as a datagram: %v", len(b), err)
	}
	_ = stream.Close()
	if b, err := io.ReadAll(stream); err != nil || string(b) != "hello" {
		t.Errorf("%q came back: %v", b, err)
	}
}

func TestFurtherStreamIsRefused(t *testing.T) {
	w := newTestPort(t, 10*time.Second)
	session, first := w.openSession()
	if _, err := first.Write([]byte("a")); err != nil {
		t.Fatal(err)
	}
	<-w.apps
	second, err := session.OpenStream()
	if err != nil {
		t.Fatal(err)
	}
	_, _ = second.Write([]byte("b"))
	if _, err := second.Read(make([]byte, 1)); err == nil || err == io.EOF {
		t.Errorf("the second stream got %v", err)
	}
	if _, err := io.ReadFull(first, make([]byte, 1)); err != nil {
		t.Errorf("the first stream got %v", err)
	}
}

func TestConnectionHasOneSession(t *testing.T) {
	w := newTestPort(t, 10*time.Second)
	w.openSession()
	answer, _, err := w.Dial(t.Context(), w.url("/connect/"+testApp.String()), nil)
	if err == nil || answer == nil || answer.StatusCode != http.StatusTooManyRequests {
		t.Errorf("a second session got %v, %v", answer, err)
	}
}

func TestOtherRequestsAreRefused(t *testing.T) {
	w := newTestPort(t, 10*time.Second)
	for _, c := range []struct {
		method, path string
		want         int
	}{
		{"GET", "/livez", 404}, {"POST", "/" + testApp.String() + "/login/anonymous", 404}, {"GET", "/connect/" + testApp.String(), 405},
	} {
		r, err := http.NewRequestWithContext(t.Context(), c.method, w.url(c.path), nil)
		if err != nil {
			t.Fatal(err)
		}
		answer, err := w.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = answer.Body.Close()
		if answer.StatusCode != c.want {
			t.Errorf("%s %s: %s", c.method, c.path, answer.Status)
		}
	}
	if answer, _, err := w.Dial(t.Context(), w.url("/connect/chess"), nil); err == nil || answer.StatusCode != 404 {
		t.Errorf("session with an invalid app ID: got %v, %v", answer, err)
	}
}

func TestSessionWithoutAStreamIsClosed(t *testing.T) {
	w := newTestPort(t, 2*time.Second)
	if _, _, err := w.Dial(t.Context(), w.url("/a/prefix/connect/"+testApp.String()), nil); err != nil {
		t.Fatal(err)
	}
	<-w.conn.Context().Done()
	if err := context.Cause(w.conn.Context()); !strings.Contains(err.Error(), "waiting for the client to open a stream") {
		t.Errorf("the connection ended with %v", err)
	}
}

func TestPanicOfAWebTransportHandlerEndsItsConnection(t *testing.T) {
	w := newTestPort(t, 10*time.Second)
	session, stream := w.openSession()
	if _, err := stream.Write([]byte("hello")); err != nil {
		t.Fatal(err)
	}
	<-w.apps
	if err := session.SendDatagram([]byte("panic")); err != nil {
		t.Fatal(err)
	}
	<-w.panics
	<-w.conn.Context().Done()
}
