package subprocess

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

const startTimeout = 20 * time.Second

// Ports holds the contents of a node's ports file. Addresses have the form host:port.
type Ports struct {
	Client string // accepts plain and TLS connections
	Tunnel string
	TCP    string
	UDP    string // empty without TLS
	Admin  string
	Node   string // the address that other nodes pass to --join
	CAFile string // path of the CA certificate that `trunkline dev` generates
}

// Dev is a running `trunkline dev` process.
type Dev struct {
	*Process
	Ports
}

// DevArgs returns the arguments to run `trunkline dev` on free loopback ports. The node writes the addresses that it binds
// to portsFile.
func DevArgs(portsFile string) []string {
	args := []string{"dev", "--bind-addr", "127.0.0.1", "--ports-file", portsFile}
	for _, port := range []string{"client", "tunnel", "tcp", "udp", "admin", "node", "gossip"} {
		args = append(args, "--"+port+"-addr", "127.0.0.1:0")
	}
	return args
}

// CreateKeyFile runs `trunkline keygen` for a new cluster, and returns the path of the key file in dir.
func (g *Group) CreateKeyFile(ctx context.Context, dir, cluster string) (string, error) {
	key := filepath.Join(dir, "cluster.key")
	p, err := g.Start(ctx, Command{Name: "trunkline keygen", Path: g.Trunkline, Args: []string{"keygen", "-o", key, cluster}})
	if err != nil {
		return "", err
	}
	defer context.AfterFunc(ctx, p.Kill)()
	if err := p.Wait(); err != nil {
		return "", fmt.Errorf("create a key file: %w%s", cmp.Or(ctx.Err(), err), p.tail.errorSuffix())
	}
	return key, nil
}

// StartNodes creates a key file and starts a cluster of n nodes with StartDev, in which the later nodes join the first. Each node gets the
// given flags. If stored is set, each node stores its data on disk, in a subdirectory of dir.
func (g *Group) StartNodes(ctx context.Context, dir string, n int, stored bool, flags ...string) ([]*Dev, error) {
	subdir, err := os.MkdirTemp(dir, "nodes-")
	if err != nil {
		return nil, fmt.Errorf("create cluster directory: %w", err)
	}
	key, err := g.CreateKeyFile(ctx, subdir, "local-cluster")
	if err != nil {
		return nil, err
	}

	var nodes []*Dev
	for i := range n {
		id := fmt.Sprintf("node-%d", i+1)
		args := append([]string{"--node-id", id, "--key-file", key}, flags...)
		if stored {
			args = append(args, "--data-dir", filepath.Join(subdir, id))
		}
		if i > 0 {
			args = append(args, "--join", nodes[0].Node)
		}

		d, err := g.StartDev(ctx, subdir, args...)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, d)
	}
	return nodes, nil
}

// StartDev starts `trunkline dev` on free loopback ports, waits up to 20 seconds until it listens, and returns the process with its
// addresses. The node keeps its files in a new subdirectory of dir, which must exist.
func (g *Group) StartDev(ctx context.Context, dir string, flags ...string) (*Dev, error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	subdir, err := os.MkdirTemp(dir, "dev-")
	if err != nil {
		return nil, fmt.Errorf("start trunkline dev: %w", err)
	}

	file := filepath.Join(subdir, "ports.json")
	line := slices.Concat(g.Launcher, []string{g.Trunkline}, DevArgs(file), flags)
	p, err := g.Start(ctx, Command{
		Name: "trunkline dev", Path: line[0], Args: line[1:], WaitReady: true,
		Env: []string{"HOME=" + subdir, "XDG_CACHE_HOME=" + subdir}, // keeps the dev CA out of the user's cache directory
	})
	if err != nil {
		return nil, err
	}

	ports, err := ReadPorts(file)
	if err != nil {
		return nil, fmt.Errorf("start trunkline dev: %w%s", err, p.tail.errorSuffix())
	}
	return &Dev{p, ports}, nil
}

// ReadPorts parses the file that a node writes for --ports-file. If a listener has several addresses, ReadPorts returns the
// first. It fails if the file has no client address or no tunnel address.
func ReadPorts(file string) (Ports, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return Ports{}, err
	}

	var p struct {
		Client, Tunnel, TCP, UDP, Admin, Node [1]string // encoding/json drops the elements that do not fit in an array
		CAFile                                string
	}
	if err := json.Unmarshal(text, &p); err != nil {
		return Ports{}, fmt.Errorf("parse ports file %s: %w", file, err)
	}

	if p.Client[0] == "" {
		return Ports{}, fmt.Errorf("ports file %s has no client address", file)
	}
	if p.Tunnel[0] == "" {
		return Ports{}, fmt.Errorf("ports file %s has no tunnel address", file)
	}
	return Ports{p.Client[0], p.Tunnel[0], p.TCP[0], p.UDP[0], p.Admin[0], p.Node[0], p.CAFile}, nil
}
