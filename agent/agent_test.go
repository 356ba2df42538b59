package agent

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"
	"golang.org/x/sync/semaphore"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

func newTestRelay(t *testing.T, cfg Config, budget *semaphore.Weighted) *relay {
	cfg.ServerURL, cfg.Backend = "ws://localhost", sdk.BackendConfig{Addrs: []string{"localhost:7147"}, Secret: "s"}
	a, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	server := a.servers.(*shared)
	r := &relay{agent: a, roomServer: server, server: server.upstream, session: new(sdk.Session), queue: newQueue(budget)}
	r.ctx, r.stop = context.WithCancelCause(t.Context())
	return r
}

func TestInvalidServerURLsAreRejected(t *testing.T) {
	for _, url := range []string{"localhost:3000", "ftp://localhost", "ws://{room}.example.com", "ws://ann:pw@localhost"} {
		if _, err := New(Config{ServerURL: url}); err == nil || !strings.Contains(err.Error(), "invalid server URL") {
			t.Errorf("%s: got %v", url, err)
		}
	}
}

func TestFullAgentQueueEndsTheSessionAndFreesItsMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, total := range []int64{maxQueuedTotal, maxQueuedPerSession / 2} {
			budget := semaphore.NewWeighted(total)
			r := newTestRelay(t, Config{}, budget)
			for range 2000 {
				r.enqueue(make([]byte, 1024-messageOverhead))
			}
			if got, want := int64(len(r.queue.messages)), min(total, maxQueuedPerSession)/1024; got != want {
				t.Errorf("queued %d messages, want %d", got, want)
			}
			if err := context.Cause(r.ctx); !errors.Is(err, errServerSlow) {
				t.Errorf("session ended with %v, want %v", err, errServerSlow)
			}
			if r.queue.discard(); !budget.TryAcquire(total) {
				t.Error("the discarded queue still uses part of the budget")
			}
		}
	})
}

func TestBinaryOptionOverridesTextDetection(t *testing.T) {
	r := newTestRelay(t, Config{Binary: true}, semaphore.NewWeighted(maxQueuedTotal))
	r.enqueue([]byte("text"))
	if m, _ := r.queue.peek(); m.op != ws.OpBinary {
		t.Errorf("got opcode %v, want binary", m.op)
	}
}

func TestSessionEndsAfterServerWait(t *testing.T) {
	r := newTestRelay(t, Config{ServerWait: 100 * time.Millisecond}, nil)
	r.url, _ = roomURL("ws://127.0.0.1:0", "")
	if err := r.connectLoop(); !errors.Is(err, errServerUnreachable) {
		t.Errorf("got %v, want %v", err, errServerUnreachable)
	}
}

func TestServerWaitContinuesWhenARoomReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const serverWait, visit = 30 * time.Second, 6 * time.Second
		r := newTestRelay(t, Config{ServerWait: serverWait}, nil)
		r.url, _ = roomURL("ws://127.0.0.1:65536", "")                                 // the dial fails before it opens a socket
		for start := time.Now(); time.Since(start) < 3*serverWait; time.Sleep(visit) { // the room is at another agent
			r.ctx, r.stop = context.WithCancelCause(t.Context())
			time.AfterFunc(visit, func() { r.stop(nil) })
			if err := r.connectLoop(); err != nil {
				if waited := time.Since(start); !errors.Is(err, errServerUnreachable) || waited < serverWait {
					t.Errorf("got %v after %v", err, waited)
				}
				return
			}
		}
		t.Error("the session outlived ServerWait")
	})
}

func TestOnlyJoinedNamespacesAreRejoined(t *testing.T) {
	var n namespaces
	for _, packet := range []string{`40{"a":1}`, "40/left,", "40/denied,", "41/left,", `42["event"]`, "3"} {
		n.observeClient(message{ws.OpText, []byte(packet)})
	}
	n.observeServer(message{ws.OpText, []byte("44/denied,{}")})
	packets, rejoined, _ := n.beginRejoin()
	if got := fmt.Sprintf("%s", packets); got != `[40{"a":1}]` {
		t.Fatalf("resent %s", got)
	}
	n.observeServer(message{ws.OpText, []byte("40{}")})
	<-rejoined
	for i := range maxNamespaces {
		n.observeClient(message{ws.OpText, fmt.Appendf(nil, "40/%d,", i)})
	}
	if _, _, err := n.beginRejoin(); err == nil || len(n.connectPackets) > maxNamespaces {
		t.Errorf("kept %d namespaces, with error %v", len(n.connectPackets), err)
	}
}

func FuzzParsePacket(f *testing.F) {
	f.Add("40/chat,{}")
	f.Fuzz(func(t *testing.T, packet string) {
		prefix, namespace := parsePacket(message{ws.OpText, []byte(packet)})
		if len(namespace) > 0 && !strings.HasPrefix(packet, prefix+"/"+string(namespace)) {
			t.Errorf("parsed %q as %q and %q", packet, prefix, namespace)
		}
	})
}

func TestUnknownPlaceholdersAreRejected(t *testing.T) {
	for _, path := range []string{
		"{roomId}", "{Room}", "{ room }", "{{room}}", "{}", "{room}/{user}", "?doc={name}", "{room", "room}", "%7Broom%7D",
		":room", "docs/:id", "?doc=:room", "<name>", "[room]", "$ROOM", "#{room}",
	} {
		if _, err := parseServerURL("ws://localhost:3000/" + path); err == nil || !strings.Contains(err.Error(), " {room} ") {
			t.Errorf("%s: got %v", path, err)
		}
	}
	for _, rest := range []string{"[::1]:3000", "rooms/rooms/{room}", "a/room-{room}?room={room}", `a?q={"room":"{room}"}`, "a/v1:connect?b[]=%7Bx%7D"} {
		if _, err := parseServerURL("ws://" + rest); err != nil {
			t.Error(err)
		}
	}
}

func TestOtherSocketIOParsersAreNotRejoined(t *testing.T) {
	connect, binary := message{ws.OpText, []byte("40")}, message{ws.OpBinary, []byte{0x82}}
	for _, test := range []struct {
		sent []message
		want bool
	}{
		{[]message{connect, binary}, true}, // an attachment
		{[]message{{ws.OpText, []byte("3")}}, true},
		{[]message{binary}, false},
		{[]message{{ws.OpText, []byte(`4{"type":0}`)}}, false},
	} {
		var n namespaces
		for _, m := range test.sent {
			n.observeClient(m)
		}
		if got := n.canRejoin("4"); got != test.want || n.canRejoin("3") {
			t.Errorf("after %q: canRejoin is %t for version 4, and %t for version 3", test.sent, got, n.canRejoin("3"))
		}
	}
}

// The server's kernel accepts the connection while its process is stopped, as at a breakpoint.
func TestSessionWaitsForAPausedServerWithOneConnection(t *testing.T) {
	ln := testnet.Listen(t)
	defer ln.Close()
	r, degraded := newTestRelay(t, Config{}, nil), make(chan sdk.Health, 2)
	r.url, _ = roomURL("ws://"+ln.Addr().String(), "")
	r.agent.slowHandshake, r.server.health.report = time.Millisecond, func(h sdk.Health) { degraded <- h }
	dialed := make(chan error)
	go func() {
		_, err := r.dial()
		dialed <- err
	}()
	if health := <-degraded; health == sdk.Healthy {
		t.Fatal("a paused server counts as healthy")
	}
	conn, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err = ws.Upgrade(conn); errors.Join(err, <-dialed) != nil || <-degraded != sdk.Healthy {
		t.Errorf("the first connection failed (%v), or the server does not count as healthy again", err)
	}
}
