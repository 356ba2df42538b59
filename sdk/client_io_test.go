package sdk

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/internal/dial"
	"github.com/trunkline-edge/trunkline/wire"
)

// While a room has no backend, the node stops reading from the client. The node's heartbeats must keep the client's write
// from timing out.
func TestClientStaysWhileTheNodeDelaysItsMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := NewClient(ClientConfig{Addrs: []string{"tcp://node:1"}, App: testApp, Room: "5"})
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Send([]byte("hello")); err != nil {
			t.Fatal(err)
		}
		ours, node := net.Pipe()
		defer node.Close()
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		transport := dial.OverConn(ours)
		go func() {
			ended <- c.serve(ctx, &connection{t: transport, in: &frameReader{t: transport}, reply: &wire.ConnectedBody{Next: 1, Down: 1}}, nil)
		}()
		beat := func() error {
			time.Sleep(time.Second)
			_, err := node.Write(wire.AppendFrame(nil, &wire.Frame{Type: wire.Heartbeat}))
			return err
		}
		for range 30 {
			if beat() != nil {
				t.Fatalf("the client has left: %v", <-ended)
			}
		}
		cancel()
		start := time.Now()
		_ = beat()
		if <-ended; time.Since(start) > time.Second {
			t.Errorf("the client ends %v after its context", time.Since(start))
		}
	})
}
