//go:build e2e

package transports

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/test/harness"
)

//go:embed testdata/player.js
var playerJS string

// pageClient drives a client of sdk/js in Chromium.
type pageClient struct {
	events
	page *harness.Page
	id   string // JavaScript expression that evaluates to this client
}

var lastPageClient atomic.Int32

func browserClientKind(name, transport string) clientKind {
	return clientKind{name: name, transport: transport, tools: []string{"chromium"}, open: func(w *fixture, at destination) driver {
		options, _ := json.Marshal(map[string]any{
			"nodes": at.nodes.URLs(), "app": at.app.ID, "room": at.room, "token": at.token, "unreliable": transport == "webtransport",
			"backendVersion": at.backendVersion, "region": at.region,
		})
		id := lastPageClient.Add(1)
		c := &pageClient{page: w.page, id: fmt.Sprintf("players[%d]", id)}
		harness.Check(w.t, c.page.Eval(harness.Context(w.t), fmt.Sprintf("const id = %d, options = %s;\n%s", id, options, playerJS), nil))
		harness.Go(w.t, c.collectEvents)
		return c
	}}
}

// collectEvents polls the page for events until the client closes or ctx is canceled.
func (c *pageClient) collectEvents(ctx context.Context) {
	for {
		var notes []event
		if err := c.page.Eval(ctx, "return "+c.id+".take()", &notes); err != nil {
			return
		}
		c.add(notes...)
		if notes[len(notes)-1].What == "closed" {
			return
		}
	}
}

func (c *pageClient) send(messages ...[]byte) error {
	text, err := json.Marshal(messages) // encodes each message as base64
	if err != nil {
		return err
	}
	return c.page.Eval(context.Background(), fmt.Sprintf("for (const m of %s) %s.room.send(Uint8Array.fromBase64(m))", text, c.id), nil)
}

func (c *pageClient) sendUnreliable(message []byte) error {
	return c.page.Eval(context.Background(), fmt.Sprintf("%s.room.send(%q, { unreliable: true })", c.id, message), nil)
}

func (c *pageClient) leave(ctx context.Context) error {
	return c.page.Eval(ctx, "await "+c.id+".room.close()", nil)
}
