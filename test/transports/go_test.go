package transports

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"

	"github.com/trunkline-edge/trunkline/process"
	"github.com/trunkline-edge/trunkline/sdk"
)

// goClient drives a client of package sdk.
type goClient struct {
	*events
	client *sdk.Client
	end    func()
}

// inGo is the client of package sdk at the addresses that addr returns.
func inGo(name, transport string, addr func(*process.Dev) string) kind {
	return kind{name: name, transport: transport, open: func(w *world, at place) (driver, error) {
		var addrs []string
		roots := x509.NewCertPool()
		for _, n := range at.nodes {
			addrs = append(addrs, addr(n))
			ca, err := os.ReadFile(n.CAFile)
			if err != nil || !roots.AppendCertsFromPEM(ca) {
				return nil, fmt.Errorf("read the CA of a node: %w", err)
			}
		}
		return openInGo(w, at, addrs, roots)
	}}
}

func openInGo(w *world, at place, addrs []string, roots *x509.CertPool) (*goClient, error) {
	c := &goClient{events: newEvents()}
	var err error
	c.client, err = sdk.NewClient(sdk.ClientConfig{
		Addrs: addrs, InOrder: true, App: at.app, Room: at.room, Token: at.token, RootCAs: roots, Keep: 4 << 20, Log: slog.New(slog.DiscardHandler),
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
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if closed, ok := errors.AsType[*sdk.CloseError](c.client.Run(ctx)); ok {
			c.add(event{What: "closed", Code: int(closed.Code), Reason: closed.Reason})
		}
	}()
	c.end = func() {
		cancel()
		<-ended
	}
	w.t.Cleanup(c.end)
	return c, nil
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
	defer c.end()
	return c.client.Flush(ctx)
}
