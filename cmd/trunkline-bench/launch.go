package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
)

// clusterPlan describes how to start a benchmark's nodes: their binary, number, subcommand, storage and flags.
type clusterPlan struct {
	binary string
	size   int
	serve  bool                 // the nodes run `trunkline serve` instead of `trunkline dev`
	disk   bool                 // they store their data on disk, which `trunkline serve` needs
	flags  func(i int) []string // further flags of node i, counted from 0; with serve, they include its addresses
}

// launch starts a cluster with a new key, and returns its nodes once it is ready. Nodes start one at a time, because they all dial from
// 127.0.0.1, and a node limits the handshakes from one address.
func (e *environment) launch(ctx context.Context, plan clusterPlan) (nodes []*subprocess.Dev, _ error) {
	e.group.Trunkline = plan.binary
	dir, err := os.MkdirTemp(e.dir, "nodes-")
	if err != nil {
		return nil, err
	}
	key, err := e.group.CreateKeyFile(ctx, dir, "bench")
	if err != nil {
		return nil, err
	}

	for i := range plan.size {
		name := fmt.Sprintf("node-%d", i+1)
		flags := append([]string{"--node-id", name, "--key-file", key, "--pprof", "--log-level=warn"}, plan.flags(i)...)
		if plan.disk {
			flags = append(flags, "--data-dir", filepath.Join(dir, name))
		}
		if i > 0 {
			flags = append(flags, "--join", nodes[0].Node)
		}

		var n *subprocess.Dev
		if plan.serve {
			n, err = e.startServe(ctx, dir, name, flags)
		} else {
			n, err = e.group.StartDev(ctx, dir, flags...)
		}
		if err != nil {
			return nil, err
		}

		nodes = append(nodes, n)
		if err := subprocess.WaitForCluster(ctx, nodes); err != nil {
			return nil, cmp.Or(checkRunning(nodes), fmt.Errorf("%w; output of %s: %s", err, name, n.Tail()))
		}
	}
	return nodes, nil
}

// startServe starts `trunkline serve`, by default without TLS, waits up to setupTimeout until it listens, and returns its process and addresses.
func (e *environment) startServe(ctx context.Context, dir, name string, flags []string) (*subprocess.Dev, error) {
	portsFile := filepath.Join(dir, name+".json")
	args := slices.Concat([]string{"serve", "--tls=off", "--ports-file", portsFile}, flags)
	p, err := e.group.Start(ctx, subprocess.Command{Name: name, Path: e.group.Trunkline, Args: args})
	if err != nil {
		return nil, err
	}

	n := &subprocess.Dev{Process: p}
	err = retry(ctx, setupTimeout, func() (err error) {
		n.Ports, err = subprocess.ReadPorts(portsFile)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("start %s: %w; output: %s", name, err, n.Tail())
	}
	return n, nil
}

func checkRunning(nodes []*subprocess.Dev) error {
	for _, n := range nodes {
		if !n.Running() {
			return fmt.Errorf("the node at %s has exited: %s", n.Node, n.Tail())
		}
	}
	return nil
}
