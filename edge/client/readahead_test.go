package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
	"github.com/trunkline-edge/trunkline/wire"
)

// withHold blocks each message until it can receive from release, as a room without a backend does.
func withHold(release <-chan struct{}) option {
	return func(_ *Config, _ *Deps, r *fakeRouter) {
		r.OnDown = func(s *fakeSession, payload []byte) error {
			s.Out.Waiting()
			<-release
			s.Got <- string(payload)
			return nil
		}
	}
}

func (c *wsConn) ping(payload string) {
	c.t.Helper()
	c.send(0x89, payload)
	c.expect(0x8a, payload)
}

// Rule web.13: The node answers WebSocket pings while a client's message or join waits. A client that has sent more than the
// node [reads ahead](docs/reference/limits.md#memory) gets an unsolicited pong every second instead.
func TestPingsAreAnsweredWhileAMessageWaits(t *testing.T) {
	secure, roots := testnet.TLS()
	for name, wrap := range map[string]func(net.Conn) net.Conn{
		"plain": func(c net.Conn) net.Conn { return c },
		"TLS": func(c net.Conn) net.Conn {
			return tls.Client(c, &tls.Config{RootCAs: roots, ServerName: "example.com"})
		},
	} {
		t.Run(name, func(t *testing.T) {
			release := make(chan struct{})
			w := newFixture(t, withHold(release), withTLS(secure))
			c, _ := w.requestUpgrade(wrap(w.DialRaw(w.HTTP)), "/abc?token="+goodToken)
			s := w.awaitSession()

			// One write has the waiting message, a whole ping and half a ping.
			split := appendMasked(nil, 0x89, []byte("split"))
			_, _ = c.Write(append(appendMasked(appendMasked(nil, 0x81, []byte("first")), 0x89, []byte("whole")), split[:4]...))
			c.expect(0x8a, "whole")
			_, _ = c.Write(split[4:])
			c.expect(0x8a, "split")
			large := strings.Repeat("x", 1<<20)
			c.send(0x81, large)
			c.ping("behind a large message")
			c.send(0x01, "frag")
			c.ping("between fragments")
			c.send(0x80, "ments")

			for _, want := range []string{"first", large, "fragments"} {
				c.ping("still waiting")
				release <- struct{}{}
				if got := s.NextMessage(t); got != want {
					t.Fatalf("got %.20q, want %.20q", got, want)
				}
			}
			c.ping("no ping was answered twice")
		})
	}
}

// The frames are cut at every offset, and the reader blocks again at every message.
func TestReadingAheadKeepsMessagesAndPongsInOrder(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := newFixture(t, func(_ *Config, _ *Deps, r *fakeRouter) {
			r.OnDown = func(s *fakeSession, payload []byte) error {
				s.Out.Waiting()
				time.Sleep(time.Duration(len(payload)%4) * readAheadDelay / 2)
				s.Got <- string(payload)
				return nil
			}
		})
		c, s := w.joinD()
		const count = 300
		message := func(i int) string { return strconv.Itoa(i) + strings.Repeat("m", i*i*i%(i%10*8000+200)) }
		var input []byte
		for i := range count {
			input = appendMasked(appendMasked(input, 0x82, []byte(message(i))), 0x89, []byte(strconv.Itoa(i)))
		}
		go func() {
			for i := 0; len(input) > 0; i++ {
				n, _ := c.Write(input[:min(len(input), 1+i*i%9000)])
				input = input[max(n, 1):]
				time.Sleep(time.Duration(i%3) * time.Millisecond)
			}
		}()
		for i := 0; i < count; {
			if first, payload := c.readFrame(); first != 0x8a || payload != strconv.Itoa(i) {
				t.Fatalf("got frame %#x %q, want pong %d", first, payload, i)
			}
			i++
		}
		for i := range count {
			if got := s.NextMessage(t); got != message(i) {
				t.Fatalf("message %d is %.20q with %d bytes", i, got, len(got))
			}
		}
	})
}

// Proves rule web.13.
func TestReadingAheadIsBounded(t *testing.T) {
	for name, c := range map[string]struct {
		budget *memory.Budget
		limit  int64
	}{"by its own limit": {nil, 2 * readAheadLimit}, "by the memory budget": {memory.NewBudget(512 << 10), 512 << 10}} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				release := make(chan struct{})
				w := newFixture(t, withHold(release), func(_ *Config, d *Deps, _ *fakeRouter) { d.Memory = c.budget })
				ws, s := w.joinD("Origin: x\r\n")
				const count = 800
				var sent atomic.Int64
				go func() {
					for i := range count {
						n, _ := ws.Write(appendMasked(nil, 0x82, fmt.Appendf(nil, "%10000d", i)))
						sent.Add(int64(n))
					}
				}()
				ws.expect(0x8a, "") // pings are out of reach, so the pongs are unsolicited
				ws.expect(0x8a, "")
				if n := sent.Load(); n > c.limit {
					t.Errorf("the server has read %d bytes", n)
				}
				close(release)
				for i := range count {
					if got := strings.TrimSpace(s.NextMessage(t)); got != strconv.Itoa(i) {
						t.Fatalf("message %d is %q", i, got)
					}
				}
			})
		})
	}
}

// Proves rule web.13.
func TestPingsAreAnsweredAtARateLimit(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := newFixture(t, func(c *Config, _ *Deps, _ *fakeRouter) { c.MessagesPerSecond = 10 })
		c, s := w.joinD()
		_, _ = c.Write(bytes.Repeat(appendMasked(nil, 0x82, []byte("early")), 60))
		c.send(0x82, "late")
		c.ping("paused")
		if n := len(s.Got); n != 60 {
			t.Errorf("the pong came after %d messages, want it during the pause after 60", n)
		}
		for s.NextMessage(t) != "late" {
		}
	})
}

// Proves rule web.13.
func TestPingsAreAnsweredWhileAJoinWaits(t *testing.T) {
	finishJoin := make(chan struct{})
	w := newFixture(t, func(_ *Config, _ *Deps, r *fakeRouter) {
		r.OnJoin = func(q entrance.JoinRequest) { q.Out.Waiting(); <-finishJoin }
	})
	c := w.dial("/abc?token=" + goodToken)
	c.send(0x81, "early")
	c.ping("no backend yet")
	close(finishJoin)
	if got := w.awaitSession().NextMessage(t); got != "early" {
		t.Errorf("got %q", got)
	}
}

func TestPingsAreAnsweredWhileAJoinOutlastsTheHandshakeTimeout(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		finishJoin := make(chan struct{})
		defer close(finishJoin)
		w := newFixture(t, func(_ *Config, _ *Deps, r *fakeRouter) {
			r.OnJoin = func(q entrance.JoinRequest) { q.Out.Waiting(); <-finishJoin }
		})
		c := w.dial("/abc?token=" + goodToken)
		time.Sleep(entrance.HandshakeTimeout + time.Second)
		c.ping("no backend yet")
	})
}

func TestEmptyFragmentsAreRateLimited(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := newFixture(t, func(c *Config, _ *Deps, _ *fakeRouter) { c.MessagesPerSecond = 100 })
		c, s := w.joinD()
		_, _ = c.Write(append(appendMasked(nil, 0x02, nil), bytes.Repeat(appendMasked(nil, 0x00, nil), 300)...))
		c.send(0x80, "end")
		if got := s.NextMessage(t); got != "end" || w.Metric("client_paced_total") == 0 {
			t.Errorf("got %q after %v pauses", got, w.Metric("client_paced_total"))
		}
	})
}

// The client's new token may be queued behind the waiting message, so the client must be allowed to reconnect.
//
// Proves rule web.14.
func TestTokenThatExpiresDuringAHoldMeansTryLater(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		defer close(release)
		w := newFixture(t, withHold(release), func(_ *Config, d *Deps, _ *fakeRouter) {
			d.Auth = fakeAuth{Expires: time.Now().Add(time.Millisecond)}
		})
		c := w.DialRaw(w.TCP)
		hello := connectFrame(0, wire.ConnectBody{Room: []byte("a"), Token: []byte(goodToken)})
		_, _ = c.Write(wire.AppendFrame(hello, &wire.Frame{Type: wire.Data, Seq: 1, Payload: []byte("waits")}))
		n := &nativeClient{t: t, r: c}
		n.readHello()
		n.readFrame() // Connected
		n.readFrame() // the sign of life at the start of the hold
		if f := n.readFrame(); f.Type != wire.Close || f.Code != wire.CodeTryLater {
			t.Errorf("got %v %d", f.Type, f.Code)
		}
	})
}

// The router's heartbeats wait for a slot, so a busy node may send none for longer than a client waits for an answer.
//
// Proves rule untrusted.8.
func TestHeldNativeClientGetsAnAnswerToEachHeartbeat(t *testing.T) {
	for name, overWebSocket := range map[string]bool{"TCP": false, "WebSocket": true} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				release := make(chan struct{})
				w := newFixture(t, withHold(release))
				c, write := w.joinNativeOver(overWebSocket)
				s := w.awaitSession()
				write(wire.Frame{Type: wire.Data, Seq: 1, Payload: []byte("held")})
				for seq := range uint64(3) {
					if f := c.readFrame(); f.Type != wire.Ack || f.Seq != 0 {
						t.Fatalf("got %v %d, want the last acknowledgement again", f.Type, f.Seq)
					}
					time.Sleep(time.Second)
					write(wire.Frame{Type: wire.Heartbeat, Seq: seq})
				}
				c.readFrame()
				close(release)
				if got := s.NextMessage(t); got != "held" {
					t.Fatalf("got %q", got)
				}
				for seq := range uint64(3) {
					if f := c.readFrame(); f.Type != wire.HeartbeatAck || f.Seq != seq {
						t.Fatalf("after the hold, got %v %d, want HeartbeatAck %d", f.Type, f.Seq, seq)
					}
				}
			})
		})
	}
}

// An early write would reset the connection of a client that has sent its messages and closed.
func TestAnswersToAHeldClientKeepTheirPace(t *testing.T) {
	for name, size := range map[string]int{"small messages": 1, "a full queue": 16000} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				release := make(chan struct{})
				defer close(release)
				w := newFixture(t, func(_ *Config, _ *Deps, r *fakeRouter) {
					r.OnDown = func(s *fakeSession, _ []byte) error {
						s.Out.Waiting()
						<-release
						return entrance.ErrConnectionLost
					}
				})
				c, write := w.joinNativeOver(false)
				testenv.Serve(t, func(ctx context.Context) error {
					for seq := uint64(1); chans.Sleep(ctx, 10*time.Millisecond); seq++ {
						write(wire.Frame{Type: wire.Data, Seq: seq, Payload: make([]byte, size)})
					}
					return nil
				})
				for range 5 {
					start := time.Now()
					c.readFrame()
					if gap := time.Since(start); gap < answerDelay || gap > pongInterval+answerDelay {
						t.Errorf("an answer has come after %v", gap)
					}
				}
			})
		})
	}
}

// joinNativeOver returns a client that has read the node's Connected frame, and its function to write a frame.
func (w *fixture) joinNativeOver(webSocket bool) (c *nativeClient, write func(wire.Frame)) {
	var send func([]byte)
	if webSocket {
		ws := w.dial("/connect/"+testApp.String(), "Sec-WebSocket-Protocol: trunkline.v1\r\n")
		c, send = &nativeClient{t: w.T, r: &wsStream{c: ws}}, func(b []byte) { ws.send(0x82, string(b)) }
	} else {
		nc := w.DialRaw(w.TCP)
		c, send = &nativeClient{t: w.T, r: nc}, func(b []byte) { _, _ = nc.Write(b) }
	}
	send(connectFrame(0, wire.ConnectBody{App: testApp, Client: wire.ClientID{1}, Next: 1, Room: []byte("abc"), Token: []byte(goodToken)}))
	c.readHello()
	c.readFrame()
	return c, func(f wire.Frame) { send(wire.AppendFrame(nil, &f)) }
}
