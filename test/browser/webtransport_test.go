//go:build e2e

package browser

import (
	"slices"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// A message sent from a pagehide handler must reach the backend.
func TestClosedPageSendsItsLastMessageByWebTransport(t *testing.T) {
	testenv.CountsMessages(t)
	w, handled := newFixture(t, 1), make(chan string, 3)
	w.startBackend(sdk.Handlers{
		Message: func(_ *sdk.Room, _ *sdk.Session, data []byte) { handled <- string(data) },
		Leave:   func(*sdk.Room, *sdk.Session) { handled <- "left" },
	})
	w.Run(`
		const { room } = await join({ ...options, unreliable: true });
		await room.ready;
		addEventListener("pagehide", () => room.send("goodbye"));
		room.send(room.transport);
		// The script must return before its page is gone.
		setTimeout(() => location = "about:blank");`, nil)
	for _, want := range []string{"webtransport", "goodbye", "left"} {
		select {
		case got := <-handled:
			if got != want {
				t.Fatalf("the backend got %q, want %q", got, want)
			}
		case <-time.After(8 * time.Second): // below RejoinWait, for which a lost connection would wait
			t.Fatalf("the backend did not get %q", want)
		}
	}
}

// Unreliable messages could also travel on the stream, so delivery alone proves nothing. The page therefore counts the
// datagrams.
func TestUnreliableMessagesOfPagesAreDatagrams(t *testing.T) {
	w := newFixture(t, 1)
	w.startBackend(sdk.Handlers{
		Message: func(_ *sdk.Room, s *sdk.Session, data []byte) { _ = s.SendUnreliable(data) },
	})
	var got struct {
		Unreliable     bool
		Sent, Received int
	}
	w.Run(`
		let sent = 0, received = 0;
		const Original = WebTransport;
		globalThis.WebTransport = class extends Original {
			constructor(...values) {
				super(...values);
				const { readable, writable } = this.datagrams, out = writable.getWriter();
				Object.defineProperty(this, "datagrams", { value: {
					readable: readable.pipeThrough(new TransformStream({ transform: (b, next) => (received++, next.enqueue(b)) })),
					writable: new WritableStream({ write: (b) => (sent++, out.write(b)) }),
				} });
			}
		};
		const { room, waitFor } = await join({ ...options, unreliable: true });
		await room.ready;
		const largest = "x".repeat(1000);
		const talk = setInterval(() => room.send(largest, { unreliable: true }), 50); // any of them may be lost
		const { values } = await waitFor((event, message) => event === "message" && String.fromCharCode(...message) === largest);
		clearInterval(talk);
		return { unreliable: values[1].unreliable, sent, received };`, &got)
	if !got.Unreliable || got.Sent == 0 || got.Received == 0 {
		t.Errorf("unexpected result %+v", got)
	}
}

// WebTransport fails if UDP is blocked or, as here, if the browser rejects the certificate.
//
// Proves rule 10.5.
func TestPageFallsBackToWebSocket(t *testing.T) {
	w := newFixture(t, 1)
	w.startEchoBackend()
	var got struct {
		Transports []string
		Attempts   int
	}
	w.Run(countWebTransports+`
		const transports = [];
		for (let i = 0; i < 3; i++) {
			const { room, waitFor } = await join({ ...options, unreliable: true, certificateHash: btoa("another certificate's hash 123456") });
			room.send("hello " + i, { unreliable: i > 0 });
			room.send("there " + i);
			await waitFor((event, text) => text === "there " + i);
			transports.push(room.transport);
			await room.close();
		}
		return { transports, attempts };`, &got)
	if !slices.Equal(got.Transports, []string{"websocket", "websocket", "websocket"}) || got.Attempts != 2 {
		t.Errorf("unexpected result %+v", got)
	}
}

// Proves rule 10.5.
func TestPageOutlivesItsNodeByWebTransport(t *testing.T) {
	testenv.CountsMessages(t)
	w := newFixture(t, 2)
	w.startEchoBackend()
	w.Run(`
		globalThis.client = await join({ ...options, unreliable: true });
		client.room.send("one");
		await client.waitFor((event, text) => text === "one");`, nil)
	began := time.Now()
	w.nodes[0].Kill()
	var moved struct{ Node, Transport string }
	w.Run(`
		client.room.send("two");
		await client.waitFor((event, text) => text === "two");
		return (await client.waitFor((event) => event === "moved")).values[0];`, &moved)
	if moved.Transport != "webtransport" || moved.Node != "http://"+w.nodes[1].Client {
		t.Errorf("the page moved to %+v", moved)
	}
	if took := time.Since(began); took > 3*time.Second+harness.Slack {
		t.Errorf("the failover took %v", took)
	}
}
