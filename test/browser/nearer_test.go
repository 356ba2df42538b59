//go:build e2e

package browser

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/fake/netsim"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

// startPath returns an address that leads to a node with a round trip. It refuses connections unless open is set.
func startPath(t *testing.T, nodeURL string, roundTrip time.Duration, open *atomic.Bool) string {
	ln := testnet.Listen(t)
	network := netsim.Delayed{Network: netsim.From{}, RTT: func(string) time.Duration { return 2 * roundTrip }} // it delays one direction
	forward := func(client net.Conn) {
		defer client.Close()
		if !open.Load() {
			return
		}
		node, err := network.Dial(t.Context(), strings.TrimPrefix(nodeURL, "http://"))
		if err != nil {
			return
		}
		defer context.AfterFunc(t.Context(), func() { node.Close() })()
		go func() {
			_, _ = io.Copy(node, client)
			node.Close()
		}()
		_, _ = io.Copy(client, node)
	}
	go func() {
		for client, err := ln.Accept(); err == nil; client, err = ln.Accept() {
			go forward(client)
		}
	}()
	return ln.Addr().String()
}

// Rule 45.6: A client returns to its nearest node, and the backend notices nothing.
//
// A page and a Go client share the test, because each waits up to half a minute for the near node to prove itself.
func TestClientsReturnToTheNearNodeUnnoticed(t *testing.T) {
	testenv.CountsMessages(t)
	w := newFixture(t, 2)
	var presence eventlog.Log[string]
	w.startBackend(sdk.Handlers{
		Join:       func(*sdk.Room, *sdk.Session) error { presence.Add("join"); return nil },
		Disconnect: func(*sdk.Room, *sdk.Session) { presence.Add("disconnect") },
		Leave:      func(*sdk.Room, *sdk.Session) { presence.Add("leave") },
		Message:    func(_ *sdk.Room, s *sdk.Session, data []byte) { _ = s.Send(data) },
	})
	var farIsOpen, nearIsOpen atomic.Bool
	farIsOpen.Store(true)
	urls := w.nodes.URLs()
	far, near := startPath(t, urls[1], 400*time.Millisecond, &farIsOpen), startPath(t, urls[0], 0, &nearIsOpen)

	token := harness.DevApp.IssueToken(t, w.nodes[0], "go")
	var echoed, echoedNear atomic.Int64
	var isNear atomic.Bool
	client, err := sdk.NewClient(sdk.ClientConfig{
		Addrs: []string{"ws://" + far, "ws://" + near}, App: harness.DevApp.ID, Room: "lobby", Token: token,
		OnConnected:    func(c sdk.Connected) { isNear.Store(c.Addr == "ws://"+near) },
		OnDisconnected: func(err error) { t.Errorf("the Go client was disconnected: %v", err) },
		OnGap:          func(g sdk.Gap) { t.Errorf("the Go client has a gap: %+v", g) },
		OnMessage: func(data []byte) {
			if want := strconv.FormatInt(echoed.Add(1), 10); string(data) != want {
				t.Errorf("the Go client got %s, want %s", data, want)
			}
			if isNear.Load() {
				echoedNear.Add(1)
			}
		},
	})
	harness.Check(t, err)
	stopClient := harness.Go(t, func(ctx context.Context) { _ = client.Run(ctx) })
	defer stopClient() // before the end of the test closes its path
	harness.Go(t, func(ctx context.Context) {
		for n := 1; chans.Sleep(ctx, 20*time.Millisecond); n++ { // the client's rate of messages
			_ = client.Send([]byte(strconv.Itoa(n)))
		}
	})
	w.Run(fmt.Sprintf(`
		globalThis.player = await join({ ...options, nodes: ["http://%s", "http://%s"] });
		await player.room.ready;
		globalThis.sent = 0;
		setInterval(() => player.room.send(String(++sent)), 20);`, far, near), nil)
	harness.WaitFor(t, "the Go client's first echo", func() bool { return echoed.Load() > 0 })
	nearIsOpen.Store(true)

	var others []string
	w.Run(`
		const late = new Promise((resolve) => setTimeout(resolve, 50_000)); // the time limit of the next wait
		if (!await Promise.race([player.waitFor((event) => event === "moved"), late])) {
			const probes = performance.getEntriesByType("resource").map(({ name, duration }) => name + " " + Math.round(duration));
			throw new Error("the page stays at " + player.room.node + " with " + player.room.rtt + " ms, after " + probes.join(", "));
		}
		const last = String(sent + 50);
		await player.waitFor((event, text) => text === last);
		const texts = player.events.filter(({ event }) => event === "message").map(({ values }) => values[0]);
		if (texts.some((text, i) => text !== String(i + 1))) throw new Error("the page got " + texts);
		return player.events.filter(({ event }) => event !== "message").map(({ event, values: [value] }) => event + " " + (value.node ?? value));`, &others)
	if want := []string{"status connected", "moved http://" + near}; !slices.Equal(others, want) {
		t.Errorf("the page had the events %q, want %q", others, want)
	}
	harness.WaitFor(t, "echoes for the Go client at the near node", func() bool { return echoedNear.Load() > 50 })
	if got := presence.All(); !slices.Equal(got, []string{"join", "join"}) {
		t.Errorf("the backend saw %q, want two joins", got)
	}
}
