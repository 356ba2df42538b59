package sdktest

import (
	"context"
	"io"
	"net"

	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
)

// relay carries a backend's tunnel to the node, until it is cut. It then keeps its port, so that the backend cannot reach another
// test's relay.
type relay struct {
	net.Listener
	cut context.CancelFunc
}

// startRelay listens on a free loopback port, and forwards each connection to node until the relay is cut. The relay calls onPassed
// whenever it has passed data from the backend to the node.
func startRelay(node string, regions *playerRegions, onPassed func()) (*relay, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}

	ctx, cut := context.WithCancel(context.Background())
	go func() {
		for {
			backend, err := ln.Accept()
			if err != nil {
				return
			}
			go carry(ctx, backend, node, regions, onPassed)
		}
	}()
	return &relay{ln, cut}, nil
}

func carry(ctx context.Context, backend net.Conn, addr string, regions *playerRegions, onPassed func()) {
	defer backend.Close()
	node, err := fakenet.Dialer(0).DialContext(ctx, "tcp", addr)
	if err != nil {
		return
	}
	defer node.Close()

	passed := writerFunc(func(data []byte) (int, error) {
		if ctx.Err() != nil { // the backend's goodbye must not overtake the closing of the sockets
			return 0, ctx.Err()
		}
		defer onPassed()
		return node.Write(data)
	})

	ended := make(chan struct{}, 2)
	go func() {
		_, _ = io.Copy(passed, backend)
		ended <- struct{}{}
	}()
	go func() {
		_ = regions.copyTunnel(backend, node)
		ended <- struct{}{}
	}()

	select {
	case <-ended:
	case <-ctx.Done():
	}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(data []byte) (int, error) { return f(data) }
