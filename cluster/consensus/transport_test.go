package consensus

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// listenInMemory returns a listener, and a Config.Dial that leads there for every ID.
func listenInMemory(t *testing.T) (net.Listener, func(context.Context, string) (net.Conn, error)) {
	host := memnet.Loopback()
	ln, err := host.Listen(":0")
	testenv.Check(t, err)
	return ln, func(ctx context.Context, _ string) (net.Conn, error) { return host.Dial(ctx, ln.Addr().String()) }
}

func TestConnectionForAnotherReplicaIsClosed(t *testing.T) {
	ln, dial := listenInMemory(t)
	near := newStreamLayer(&Config{ID: "l.1", Dial: dial})
	far := newStreamLayer(&Config{ID: "n.7", Listener: ln})
	defer far.Close()
	defer near.Close()
	for id, want := range map[string]error{"n.7": nil, "n.5": errWrongReplica, "": errWrongReplica} {
		got := make(chan error, 1)
		go func() {
			conn, err := far.Accept()
			if err == nil {
				b := make([]byte, 5)
				if _, err = io.ReadFull(conn, b); err == nil && string(b) != "hello" {
					err = errors.New(string(b))
				}
			}
			got <- err
		}()
		conn, err := near.Dial(raft.ServerAddress(id), OneRegion().Request)
		if err != nil {
			t.Fatal(err)
		}
		n, _ := conn.Write([]byte("hel"))
		m, _ := conn.Write([]byte("lo"))
		if err := <-got; !errors.Is(err, want) || err == nil && n+m != 5 {
			t.Errorf("meant for %q: %v, %d bytes written", id, err, n+m)
		}
		conn.Close()
	}
}
