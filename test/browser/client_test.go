//go:build e2e

package browser

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestPageTalksToItsRoom(t *testing.T) { checkMessages(t, "websocket") }

// Rule 10.5: A page that uses WebTransport receives every message in order, and learns the reason if it is rejected. If its
// node dies, it continues at another node within 3 s. If WebTransport is unavailable, it uses a WebSocket.
func TestPageTalksByWebTransport(t *testing.T) { checkMessages(t, "webtransport", "--tls", "off") }

func checkMessages(t *testing.T, transport string, flags ...string) {
	testenv.CountsMessages(t)
	w := newFixture(t, 1, flags...)
	w.startEchoBackend()
	var got struct {
		Texts                 []string
		Same                  bool
		Status, ID, Transport string
	}
	w.Run(`
		const unreliable = `+fmt.Sprint(transport == "webtransport")+`;
		const { room, events, waitFor } = await join({ ...options, unreliable, room: "Die große Halle 🎲" });
		for (let i = 0; i < 100; i++) room.send("before " + i); // there is no connection yet
		await room.ready;
		const large = new Uint8Array(1 << 20).map((_, i) => i * i);
		room.send(large);
		for (let i = 0; i < 100; i++) room.send("after " + i);
		await waitFor((event, text) => text === "after 99");
		room.send("last", { unreliable: !unreliable }); // a WebSocket delivers unreliable messages too
		await waitFor((event, text) => text === "last");
		const messages = events.filter(({ event }) => event === "message").map(({ values }) => values[0]);
		const echo = messages.splice(100, 1)[0];
		return {
			texts: messages, same: echo.length === large.length && echo.every((byte, i) => byte === large[i]),
			status: room.status, id: room.id, transport: room.transport,
		};`, &got)
	if len(got.Texts) != 201 || got.Texts[0] != "before 0" || got.Texts[99] != "before 99" || got.Texts[199] != "after 99" {
		t.Errorf("the page received %d texts: %q", len(got.Texts), got.Texts)
	}
	if !got.Same {
		t.Error("the echo of the 1 MiB message differs")
	}
	id, err := wire.RoomOf(wire.AppIDOf(harness.DevApp.Secret), "Die große Halle 🎲")
	harness.Check(t, err)
	if got.Status != "connected" || got.ID != id.String() || got.Transport != transport {
		t.Errorf("unexpected result %+v", got)
	}
}

func TestPageCreatesARoom(t *testing.T) {
	w := newFixture(t, 1)
	w.startBackend(sdk.Handlers{
		NewRoom: func(r *sdk.Room, _ string, data []byte) error {
			r.Data = string(data)
			return nil
		},
		Join: func(r *sdk.Room, s *sdk.Session) error { return s.Send([]byte(r.Data.(string))) },
	})
	var same bool
	w.Run(`
		const app = options, { createRoom, login } = await import(app.nodes[0] + "/trunkline.js");
		const token = await login({ ...app, nickname: "Ann" });
		const id = await createRoom({ ...app, token, data: "map=desert" });
		const { room, waitFor } = await join({ ...app, token, room: id });
		await waitFor((event, text) => text === "map=desert");
		return room.id === id;`, &same)
	if !same {
		t.Error("the joined room's ID differs from the created one")
	}
}

func TestPageLearnsWhyItIsRefused(t *testing.T) { checkRejection(t, 0) }

// Proves rule 10.5.
func TestPageLearnsByWebTransportWhyItIsRefused(t *testing.T) { checkRejection(t, 1) }

// checkRejection checks that the page receives the code and reason of a permanent rejection. sessions is the expected number
// of WebTransport sessions. If it is 0, the page uses WebSocket.
func checkRejection(t *testing.T, sessions int) {
	w := newFixture(t, 1)
	w.startBackend(sdk.Handlers{
		Join: func(*sdk.Room, *sdk.Session) error { return &sdk.CloseError{Code: 4600, Reason: "You are banned"} },
	})
	var got struct {
		Code, Opened int
		Reason       string
		Final        bool
	}
	w.Run(countWebTransports+`
		const { waitFor } = await join({ ...options, unreliable: `+fmt.Sprint(sessions > 0)+` });
		return { ...(await waitFor((event, status) => status === "closed")).values[1], opened };`, &got)
	if got.Code != 4600 || got.Reason != "You are banned" || !got.Final || got.Opened != sessions {
		t.Errorf("unexpected result %+v", got)
	}
}

// Rule 14.3: The JavaScript client keeps the same promises. A page stays connected while there is no backend, and switches
// nodes when its node stops or dies. The backend receives every message once.
//
// The node stops reading from a client while its room has no backend. The client must not mistake this backpressure for a
// dead node.
func TestPageStaysConnectedWithoutABackend(t *testing.T) {
	testenv.CountsMessages(t)
	w := newFixture(t, 1)
	stop := w.startEchoBackend()
	w.Run(`
		globalThis.client = await join(options);
		client.room.send("one");
		await client.waitFor((event, text) => text === "one");`, nil)
	stop()
	w.Run(`
		client.room.send("two");
		await new Promise((resolve) => setTimeout(resolve, 4000)); // the client's timeout is 2.5 s`, nil)
	w.startEchoBackend()
	var statuses []string
	w.Run(`
		await client.waitFor((event, text) => text === "two");
		return client.events.filter(({ event }) => event === "status").map(({ values }) => values[0]);`, &statuses)
	if !slices.Equal(statuses, []string{"connected"}) {
		t.Errorf("statuses = %q, want only connected", statuses)
	}
}

// The first node stops gracefully and the second is killed. The page must fail over to the third node, and the backend must
// receive every message exactly once.
//
// Proves rules 10.1 and 14.3.
func TestPageOutlivesItsNodes(t *testing.T) {
	testenv.CountsMessages(t)
	w := newFixture(t, 3)
	w.startEchoBackend()
	w.Run(`
		globalThis.client = await join(options);
		await client.room.ready;
		let sent = 0;
		globalThis.talk = setInterval(() => client.room.send("message " + sent++), 5);
		await client.waitFor((event, text) => text === "message 20");`, nil)
	w.nodes[0].Terminate()
	var events []struct{ Event, Status string }
	const pick = `return client.events.filter(({ event }) => event !== "message").map(({ event, values }) => ({ event, status: String(values[0].node ?? values[0].certain ?? values[0]) }));`
	w.Run(`await client.waitFor((event) => event === "moved");`+pick, &events)
	for _, n := range events {
		if n.Status == "reconnecting" {
			t.Errorf("the page was without a connection while its node stopped: %v", events)
		}
	}
	began := time.Now()
	w.nodes[1].Kill()
	w.Run(`await client.waitFor((event, to) => event === "moved" && to.node === "http://`+w.nodes[2].Client+`");`+pick, &events)
	t.Logf("at the third node after %v: %v", time.Since(began).Round(time.Millisecond), events)
	if slices.ContainsFunc(events, func(n struct{ Event, Status string }) bool { return n.Event == "gap" }) {
		t.Errorf("the page reported a gap: %v", events)
	}
	var sent int
	w.Run(`
		clearInterval(talk);
		const last = client.room.send("last");
		await client.room.close();
		return last;`, &sent)
	want := make([]string, sent)
	for i := range want {
		want[i] = fmt.Sprint("message ", i)
	}
	want[sent-1] = "last"
	if got := w.handled.All(); !slices.Equal(got, want) {
		t.Errorf("the backend received %d messages, want %d: %q", len(got), len(want), got)
	}
}

// A paused node keeps its connections open, so the client must detect the failure with a timeout. Its length is tested in fake
// time, in sdk/js/test/client/client.test.js.
func TestPageLeavesASilentNode(t *testing.T) {
	w := newFixture(t, 2)
	w.startEchoBackend()
	w.Run(`
		globalThis.client = await join(options);
		client.room.send("one");
		await client.waitFor((event, text) => text === "one");`, nil)
	w.nodes[0].Signal(syscall.SIGSTOP)
	w.Run(`
		client.room.send("two");
		await client.waitFor((event, text) => text === "two");`, nil)
}
