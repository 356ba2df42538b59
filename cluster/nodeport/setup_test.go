package nodeport_test

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var keys = trust.NewKeys("test")

func newTLS() *tls.Config { return must(trust.OpenIdentity("")).TLS() }

// config returns a configuration that accepts any peer with a shared secret. The echo handler serves all connection kinds
// except Raft.
func config(network nodeport.Network, node string) nodeport.Config {
	addr := "127.0.0.1:0"
	if host, inMemory := network.(*memnet.Host); inMemory {
		addr = host.Addr(0) // other hosts cannot reach its loopback address
	}
	return nodeport.Config{
		Listener: must(network.Listen(addr)), Network: network, Identity: must(trust.OpenIdentity("")), Keys: keys,
		Claims: func() nodeport.Claims { return nodeport.Claims{NodeID: node} },
		Serve:  map[nodeport.Kind]nodeport.Handler{nodeport.Control: echo, nodeport.Link: echo, nodeport.Join: echo},
		Authorize: func(p nodeport.Peer) error {
			if p.Secret == "" {
				return nodeport.ErrNoSharedSecret
			}
			return nil
		},
	}
}

// startPort runs a port until the test ends.
func startPort(t testing.TB, cfg nodeport.Config) *nodeport.Port {
	t.Helper()
	p := nodeport.New(cfg)
	testenv.Serve(t, p.Run)
	return p
}

// onEachNetwork runs a test on the simulated network and on loopback.
func onEachNetwork(t *testing.T, f func(t *testing.T, here, there nodeport.Network)) {
	t.Run("memory", func(t *testing.T) {
		n := memnet.New(1)
		f(t, n.Host("a", "10.0.0.1"), n.Host("b", "10.0.0.2"))
	})
	t.Run("loopback", func(t *testing.T) { f(t, nodeport.OS(), nodeport.OS()) })
}

// echo writes the peer's name and then echoes everything that the peer sends.
func echo(_ context.Context, conn net.Conn, peer nodeport.Peer) {
	if _, err := io.WriteString(conn, peer.NodeID+"\n"); err == nil {
		_, _ = io.Copy(conn, conn)
	}
}

func expectRead(t testing.TB, c net.Conn, want string) {
	t.Helper()
	got := make([]byte, len(want))
	if _, err := io.ReadFull(c, got); err != nil || string(got) != want {
		t.Fatalf("read %q, %v; want %q", got, err, want)
	}
}

func expectClosed(t testing.TB, c net.Conn) {
	t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(20 * time.Second))
	_, err := io.Copy(io.Discard, c)
	if late, ok := err.(net.Error); ok && late.Timeout() {
		t.Fatalf("the connection is still open: %v", err)
	}
}

// waitRejected waits until the port has rejected at least n connections with reason r.
func waitRejected(t testing.TB, p *nodeport.Port, r nodeport.Reason, n uint64) {
	t.Helper()
	testenv.WaitFor(t, string(r), func() bool { return p.Rejected(r) >= n })
}

type logBuffer struct{ testenv.Buffer }

func (l *logBuffer) count(s string) int { return strings.Count(l.String(), s) }

func (l *logBuffer) logger() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
