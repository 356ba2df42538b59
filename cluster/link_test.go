package cluster_test

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/peers"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestCallsAndLinksIdentifyTheCaller(t *testing.T) {
	clustertest.Bubble(t, callsAndLinksIdentifyTheCaller)
}

func callsAndLinksIdentifyTheCaller(t *testing.T) {
	c := clustertest.NewCluster(t)
	type linked struct {
		from wire.LeaseID
		said string
	}
	links := make(chan linked, 1)
	c.Configure = func(_ string, cfg *cluster.Config) {
		cfg.Handlers = []rpc.Handler{
			rpc.Raw{Name: "probe"}.Handler(func(_ context.Context, from nodeport.Peer, body []byte) ([]byte, error) {
				return append([]byte(from.NodeID+" "), body...), nil
			}),
		}
		cfg.Link = func(_ context.Context, conn net.Conn, from wire.LeaseID) {
			b := make([]byte, 5)
			if _, err := io.ReadFull(conn, b); err == nil {
				links <- linked{from, string(b)}
			}
		}
	}
	for _, name := range []string{"n1", "n2"} {
		c.Add(name, "eu").Start().WaitJoined()
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	a, b := c.Node("n1").Get(), c.Node("n2").Get()
	c.WaitConverged()
	got, err := peers.Call(ctx, a.Nodes(), b.LeaseID(), rpc.Raw{Name: "probe"}, []byte("x"))
	if err != nil || string(got) != "n1 x" {
		t.Fatalf("%q, %v", got, err)
	}
	if _, err := peers.Call(ctx, a.Nodes(), 4711, rpc.Raw{Name: "probe"}, nil); !errors.Is(err, placement.ErrStale) {
		t.Errorf("call of a lease that is not open: %v", err)
	}
	conn, err := a.Links.Dial(ctx, b.LeaseID())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write([]byte("hello")); err != nil {
		t.Fatal(err)
	}
	if l := <-links; l.from != a.LeaseID() || l.said != "hello" {
		t.Errorf("a link of lease %d says %q", l.from, l.said)
	}
}
