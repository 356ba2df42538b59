package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"
)

// remoteFlags point a benchmark at a node that is already running: its client, admin and tunnel addresses, an app, and the CA to trust.
type remoteFlags struct {
	Target string `placeholder:"URL" help:"URL at which a running node accepts clients. If omitted, the benchmark starts local nodes."`
	Admin  string `placeholder:"URL" help:"Admin API URL of the --target node. If omitted, the results exclude the node's CPU and memory usage."`
	Tunnel string `placeholder:"HOST:PORT" help:"Tunnel address of the --target node. Default: the --target host, port 7147."`
	App    string `placeholder:"ID" help:"ID of an app that already has an echo backend on --target. If omitted, the benchmark starts a local backend."`
	CA     string `name:"ca" placeholder:"FILE" help:"PEM file with the CA certificate for --target. Default: the system's root CAs."`
}

func (f *remoteFlags) checkConflicts(common commonFlags) error {
	for _, flag := range []struct{ name, value string }{{"admin", f.Admin}, {"tunnel", f.Tunnel}, {"app", f.App}, {"ca", f.CA}} {
		if flag.value != "" && f.Target == "" {
			return fmt.Errorf("--%s requires --target", flag.name)
		}
	}
	if f.Target != "" && common.Nodes > 1 {
		return errors.New("--target cannot be combined with --nodes; remove one of the flags")
	}
	if f.Target != "" && common.Against != "" {
		return errors.New("--target cannot be combined with --against; remove one of the flags")
	}
	return nil
}

func (f *remoteFlags) remoteRow(tr transport, backend backendCommand, measure measureFunc) *row {
	return targetRow("target, "+tr.name, measure, func(ctx context.Context, e *environment) (*target, error) {
		s, err := f.targetServer(tr)
		if err != nil {
			return nil, err
		}
		s.name = e.name
		if f.App != "" {
			return newTarget(s, tr, f.App), nil
		}
		backend.Secret = cmp.Or(os.Getenv("BENCH_SECRET"), "dev-secret")
		return e.startApp(ctx, s, tr, backend)
	})
}

func (f *remoteFlags) targetServer(tr transport) (*server, error) {
	u, err := url.Parse(f.Target)
	if err != nil || u.Host == "" {
		return nil, fmt.Errorf("invalid --target %q: must be a URL such as http://HOST:PORT", f.Target)
	}
	if u.Scheme != tr.scheme() {
		return nil, fmt.Errorf("transport %s requires an %s:// target; change --transport or --target", tr.name, tr.scheme())
	}

	port := "80"
	if tr.tls {
		port = "443"
	}
	s := &server{
		clientAddr: net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port)),
		tunnelAddr: cmp.Or(f.Tunnel, net.JoinHostPort(u.Hostname(), "7147")),
		tcpAddr:    net.JoinHostPort(u.Hostname(), "7148"),
		udpAddr:    net.JoinHostPort(u.Hostname(), "7149"),
	}

	if f.Admin != "" {
		s.adminURLs = []string{strings.TrimSuffix(f.Admin, "/")}
	}
	s.tls, err = clientTLS(f.CA, u.Hostname())
	return s, err
}
