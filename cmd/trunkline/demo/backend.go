package demo

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/sdk"
)

// backend echoes each message with the backend's name appended.
type backend struct {
	*sdk.Backend
	name string
	node atomic.Int64 // index in demo.nodes of the node that holds the tunnel; -1 until attached
	// crash closes the backend's sockets abruptly, as the kernel does for a killed process.
	crash context.CancelFunc
}

func (d *demo) startBackends(ctx context.Context) error {
	for i, name := range []string{"alpha", "beta"} {
		b := &backend{name: name}
		if err := d.startBackend(ctx, b, i); err != nil {
			return fmt.Errorf("start backend %s: %w", name, err)
		}
		d.backends = append(d.backends, b)
		d.printf("backend %s is attached to node-%d", name, b.node.Load()+1)
	}
	return nil
}

func (d *demo) startBackend(ctx context.Context, b *backend, firstNode int) (err error) {
	// Canceling Backend.Run would shut the backend down cleanly. To simulate a crash, connect through TCP relays that
	// b.crash can close.
	var alive context.Context
	alive, b.crash = context.WithCancel(ctx)
	addrs := make([]string, nodeCount)
	for i, n := range d.nodes {
		if addrs[i], err = d.startRelay(alive, n.Tunnel); err != nil {
			return err
		}
	}
	b.node.Store(-1)
	b.Backend, err = sdk.NewBackend(sdk.BackendConfig{
		Addrs:       slices.Concat(addrs[firstNode:], addrs[:firstNode]),
		InOrder:     true,
		Plain:       true,
		Secret:      sdk.Secret(d.secret),
		BackendName: b.name,
		OnAttached:  func(addr string) { b.node.Store(int64(slices.Index(addrs, addr))) },
		Log:         slog.New(slog.DiscardHandler),
	}, sdk.Handlers{
		Message: func(_ *sdk.Room, from *sdk.Session, data []byte) {
			d.countHandled(data)
			_ = from.Send(fmt.Appendf(nil, "%s %s", data, b.name)) // the client counts lost replies
		},
		Gone: func(room *sdk.Room) {
			d.fail(fmt.Errorf("room %v was unexpectedly removed from running backend %s", room.ID(), b.name))
		},
	})
	if err != nil {
		return err
	}
	d.goroutines.Go(func() { d.fail(b.Run(ctx)) })
	return d.waitFor(ctx, func() bool { return b.node.Load() >= 0 })
}

// startRelay forwards TCP connections to target until ctx is canceled. It returns its listen address.
func (d *demo) startRelay(ctx context.Context, target string) (string, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	context.AfterFunc(ctx, func() { ln.Close() })
	forward := func(to, from net.Conn) {
		defer to.Close()
		defer context.AfterFunc(ctx, func() { from.Close() })()
		io.Copy(to, from)
	}
	d.goroutines.Go(func() {
		for {
			in, err := ln.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", target)
			if err != nil {
				in.Close()
				continue
			}
			d.goroutines.Go(func() { forward(in, out) })
			d.goroutines.Go(func() { forward(out, in) })
		}
	})
	return ln.Addr().String(), nil
}
