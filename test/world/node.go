package world

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
	"github.com/trunkline-edge/trunkline/test/faultnet"
)

// Node is a node. The first one of a region has that region's name.
type Node struct {
	*subprocess.Process
	Name  string
	Admin *admin.Client // bypasses the network

	world *World
	host  *faultnet.Host
	args  []string
}

// URL returns the address for clients.
func (n *Node) URL() string { return "https://" + n.host.Addr.String() }

func (n *Node) webSocketURL() string { return "wss://" + n.host.Addr.String() }

// startFirst configures the node, and starts it for the first time.
func (n *Node) startFirst(ctx context.Context, clusterKey string) (err error) {
	w := n.world
	name := n.Name
	socket := "unix:" + filepath.Join(w.dir, name+".sock")
	n.args = []string{
		"serve", "--node-id", name, "--region", n.host.Region, "--profile", "multi-region", "--data-dir", filepath.Join(w.dir, name),
		"--key-file", clusterKey, "--tls-cert", w.certFile, "--tls-key", w.keyFile, "--admin-addr", socket,
		"--advertise-addr", n.host.Addr.String(), "--public-url", n.URL(),
	}
	if n != w.FRA.Node {
		n.args = append(n.args, "--join", w.FRA.Node.host.Addr.String())
	}
	n.Admin, err = admin.NewClient(socket, "", nil)
	if err != nil {
		return err
	}
	return n.Start(ctx)
}

// Start starts the node, and waits until it is ready.
func (n *Node) Start(ctx context.Context) (err error) {
	n.Process, err = n.world.startOn(ctx, n.host, subprocess.Command{Name: n.host.Name, Path: n.world.config.Binary, Args: n.args})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	err = WaitFor(ctx, n.host.Name+" to be ready", func() error {
		if !n.Running() {
			cancel()
		}
		return n.Admin.CheckHealth(ctx)
	})
	if err != nil {
		return fmt.Errorf("%w; its log ends with: %s", err, n.Tail())
	}
	return nil
}

// RestartNodes stops and starts each node in turn, as a rolling upgrade does.
func (w *World) RestartNodes(ctx context.Context) error {
	for _, r := range w.Regions() {
		r.Node.Terminate()
		chans.Wait(ctx, r.Node.Done())
		if err := r.Node.Start(ctx); err != nil {
			return err
		}
		if err := WaitFor(ctx, "three voters", func() error { return r.Node.checkVoters(ctx) }); err != nil {
			return err
		}
	}
	return nil
}

func (n *Node) checkVoters(ctx context.Context) error {
	peers, err := n.Admin.Peers(ctx)
	voters := slices.DeleteFunc(peers.Peers, func(p admin.Peer) bool { return !p.Voter })
	if err == nil && len(voters) != len(n.world.Regions()) {
		err = fmt.Errorf("%s knows %d voters", n.host.Name, len(voters))
	}
	return err
}
