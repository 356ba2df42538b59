package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/peers"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestTypedCallsReachThisNodeAndTheOthers(t *testing.T) {
	errBusy := errors.New("busy")
	greet := rpc.Method[string, string]{Name: "greet"}
	act := rpc.Method[bool, struct{}]{Name: "act", Failures: map[rpc.Code]error{"busy": errBusy}}
	clustertest.Bubble(t, func(t *testing.T) {
		c, backends := clustertest.Form(t, 3), map[string]wire.BackendID{}
		for _, n := range c.All() {
			backends[n.Name] = register(t, n, n.Name).Backend
		}
		for _, name := range []string{"n1", "n2"} { // n3 lacks both methods
			c.Node(name).Get().Nodes().Serve(
				greet.Handler(func(_ context.Context, from nodeport.Peer, word string) (string, error) {
					return from.NodeID + word + name, nil
				}),
				act.Action(func(_ context.Context, fail bool) error {
					if fail {
						return fmt.Errorf("%s is %w", name, errBusy)
					}
					return nil
				}),
			)
		}
		c.WaitConverged()
		ctx, from := t.Context(), c.Node("n2").Get().Nodes()

		got, silent := peers.CallAll(ctx, from, greet, ">")
		if !slices.Equal(got, []string{"n2>n2", "n2>n1"}) || !slices.Equal(silent, []string{"n3"}) {
			t.Errorf("all nodes: %q, without %q", got, silent)
		}
		if got, silent = peers.CallAll(ctx, c.Node("n3").Get().Nodes(), greet, ">"); len(got) != 2 || !slices.Equal(silent, []string{"n3"}) {
			t.Errorf("all nodes, from the one that fails: %q, without %q", got, silent)
		}
		for _, name := range []string{"n1", "n2"} {
			testenv.Check(t, peers.CallOwner(ctx, from, backends[name], act, false))
			if err := peers.CallOwner(ctx, from, backends[name], act, true); !errors.Is(err, errBusy) || err.Error() != name+" is busy" {
				t.Errorf("failure at %s: %v", name, err)
			}
		}
		err := peers.CallOwner(ctx, from, backends["n3"], act, false)
		if !errors.Is(err, rpc.ErrUnknownMethod) || !strings.Contains(err.Error(), "trunkline members") {
			t.Errorf("owner without the method: %v", err)
		}
		if err := peers.CallOwner(ctx, from, 4711, act, false); !strings.Contains(fmt.Sprint(err), "is gone") {
			t.Errorf("unknown backend: %v", err)
		}
	})
}
