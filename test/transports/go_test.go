//go:build e2e

package transports

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// goClient drives a client of package sdk.
type goClient struct {
	events
	client *harness.Client
}

// goClientKind returns a clientKind that uses the Go SDK. addr returns a node's URL, whose scheme selects the transport.
func goClientKind(name, transport string, addr func(*harness.Node) string) clientKind {
	return clientKind{name: name, transport: transport, open: func(w *fixture, at destination) driver {
		var addrs []string
		for _, n := range at.nodes {
			addrs = append(addrs, addr(n))
		}
		return openGoClient(w.t, at, addrs)
	}}
}

func openGoClient(t *testing.T, at destination, addrs []string) *goClient {
	c := new(goClient)
	c.client = at.app.Connect(t, sdk.ClientConfig{
		Addrs: addrs, InOrder: true, Room: at.room, Token: at.token, RootCAs: at.nodes[0].RootCAs(), Keep: 4 << 20, Log: slog.New(slog.DiscardHandler),
		BackendVersion: at.backendVersion, Region: at.region,
		OnConnected: func(to sdk.Connected) { c.add(event{What: "connected", Node: slices.Index(addrs, to.Addr)}) },
		OnMessage:   func(data []byte) { c.add(event{What: "message", Data: bytes.Clone(data)}) },
		OnGap: func(g sdk.Gap) {
			if g.Lost > 0 {
				c.add(event{What: "lost"})
			}
			if g.Lost == 0 || g.Certain {
				c.add(event{What: "gap"})
			}
		},
	})
	harness.Go(t, func(ctx context.Context) {
		if closed, ok := errors.AsType[*sdk.CloseError](c.client.Messages.WaitClosed(ctx)); ok {
			c.add(event{What: "closed", Code: int(closed.Code), Reason: closed.Reason})
		}
	})
	return c
}

func (c *goClient) send(messages ...[]byte) error {
	for _, m := range messages {
		if err := c.client.Send(m); err != nil {
			return err
		}
	}
	return nil
}

func (c *goClient) sendUnreliable(message []byte) error { return c.client.SendUnreliable(message) }

func (c *goClient) leave(ctx context.Context) error {
	defer c.client.Stop()
	return c.client.Flush(ctx)
}
