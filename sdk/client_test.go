package sdk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/wire"
)

var testApp = wire.AppIDOf("s3cr3t").String()

// runClient runs a client that records its callbacks in j.
func runClient(t testing.TB, j *eventLog, cfg ClientConfig) (c *Client, stop func() error) {
	t.Helper()
	cfg.App, cfg.Room = testApp, "5"
	if cfg.Token == "" && cfg.TokenSource == nil {
		cfg.Token = "a-token"
	}
	if cfg.Dial == nil {
		cfg.Dial = memnet.DialFunc(t)
	}
	cfg.OnMessage = func(b []byte) { j.record("message %s", abbreviate(b)) }
	cfg.OnConnected = func(c Connected) { j.record("connected %v resumed %v", c.Room, c.Resumed) }
	cfg.OnGap = func(g Gap) { j.record("gap %d-%d lost %d certain %v", g.From, g.To, g.Lost, g.Certain) }
	cfg.OnDisconnected = func(error) { j.record("disconnected") }
	c, err := NewClient(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- c.Run(ctx) }()
	var once sync.Once
	var result error
	wait := func() {
		select {
		case result = <-ended:
		case <-time.After(testTimeout):
			t.Error("client did not stop")
		}
	}
	stop = func() error { once.Do(func() { cancel(); wait() }); return result }
	t.Cleanup(func() { _ = stop() })
	return c, stop
}

func dataFrame(seq uint64, text string) wire.Frame {
	return wire.Frame{Type: wire.Data, Seq: seq, Payload: []byte(text)}
}

func TestClientOverWebSocketAndTCP(t *testing.T) {
	for _, web := range []bool{true, false} {
		t.Run(fmt.Sprintf("web=%v", web), func(t *testing.T) {
			n, j := newFakeNode(t, web), newEventLog()
			c, stop := runClient(t, j, ClientConfig{Addrs: []string{n.addr()}})
			if err := c.Send([]byte("before connecting")); err != nil {
				t.Fatal(err)
			}
			peer := n.nextClient(t)
			if web && peer.path != "/connect/"+testApp {
				t.Errorf("path %q", peer.path)
			}
			if peer.body.App.String() != testApp || string(peer.body.Room) != "5" || string(peer.body.Token) != "a-token" ||
				peer.body.Next != 1 || peer.body.Seen != 0 || peer.resumed || peer.body.Client == (wire.ClientID{}) {
				t.Fatalf("connect %+v, resumed %v", peer.body, peer.resumed)
			}
			peer.accept(1, 1)
			big := bytes.Repeat([]byte("x"), 3*wire.MaxFragment+5)
			c.Send(big)
			if got := peer.readMessage(1); string(got) != "before connecting" {
				t.Errorf("got %q", got)
			}
			if got := peer.readMessage(2); !bytes.Equal(got, big) {
				t.Errorf("%d bytes", len(got))
			}
			peer.send(dataFrame(1, "hello"), wire.Frame{Type: wire.Heartbeat, Seq: 99},
				wire.Frame{Type: wire.Data, Flags: wire.More, Seq: 2, Size: 6, Payload: []byte("abc")},
				wire.Frame{Type: wire.Data, Flags: wire.Cont, Seq: 2, Payload: []byte("def")},
				dataFrame(2, "again"), dataFrame(5, "five"))
			j.expect(t, "connected 5 resumed false", "message hello", "message abcdef",
				"gap 3-4 lost 0 certain true", "message five")
			if f := peer.readFrame(); f.Type != wire.HeartbeatAck || f.Seq != 99 {
				t.Errorf("%v %d", f.Type, f.Seq)
			}
			if err := stop(); err != nil {
				t.Fatal(err)
			}
			if f := peer.readFrame(); f.Type != wire.Close || f.Code != wire.CodeNormal {
				t.Errorf("%v %v", f.Type, f.Code)
			}
			if err := c.Send(nil); !errors.Is(err, ErrGone) {
				t.Error(err)
			}
		})
	}
}

func TestClientReconnectsResendsAndReportsGaps(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, b, j := newFakeNode(t, true), newFakeNode(t, false), newEventLog()
		c, _ := runClient(t, j, ClientConfig{Addrs: []string{a.addr(), b.addr()}})
		next := func() *nodeClient {
			select {
			case peer := <-a.clients:
				return peer
			case peer := <-b.clients:
				return peer
			case <-time.After(testTimeout):
				t.Fatal("no client")
				return nil
			}
		}
		peer := next()
		peer.accept(1, 1)
		for i := 1; i <= 3; i++ {
			c.Send(fmt.Append(nil, "m", i))
			peer.readMessage(uint64(i))
		}
		peer.send(wire.Frame{Type: wire.Ack, Seq: 1}, dataFrame(1, "one"))
		j.expect(t, "connected 5 resumed false", "message one")
		peer.nc.Close()

		second := next()
		if !second.resumed || second.body.Client != peer.body.Client || second.body.Next != 2 || second.body.Seen != 1 {
			t.Fatalf("reconnected with %+v", second.body)
		}
		if second.web == peer.web {
			t.Error("client retried the same node first")
		}
		second.accept(2, 4) // the backend's messages 2 and 3 are lost
		second.send(wire.Frame{Type: wire.Gap, Seq: 4, Index: 4})
		if string(second.readMessage(2)) != "m2" || string(second.readMessage(3)) != "m3" {
			t.Error("unacknowledged messages were not resent")
		}
		j.expect(t, "disconnected", "connected 5 resumed true", "gap 2-3 lost 0 certain true", "gap 0-0 lost 0 certain false")
		second.send(wire.Frame{Type: wire.Repeat, Seq: 3})
		if string(second.readMessage(3)) != "m3" {
			t.Error("client ignored Repeat")
		}
		c.Send([]byte("m4"))
		second.readMessage(4)
		second.send(wire.Frame{Type: wire.Lost, Index: 2, Seq: 3}, wire.Frame{Type: wire.Repeat, Seq: 3})
		if string(second.readMessage(3)) != "m3" || string(second.readMessage(4)) != "m4" {
			t.Error("the client did not repeat exactly the messages after the dropped one")
		}
		j.expect(t, "gap 0-0 lost 1 certain false")
		second.nc.Close() // disconnect without acknowledging the remaining messages
		third := next()
		third.accept(3, 4)
		if string(third.readMessage(3)) != "m3" || string(third.readMessage(4)) != "m4" {
			t.Error("unacknowledged messages are not repeated")
		}
		j.expect(t, "disconnected", "connected 5 resumed true")
		third.send(wire.Frame{Type: wire.GoAway, Code: wire.CodeGoingAway})
		next()
	})
}

func TestClientRenewsItsToken(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n, j := newFakeNode(t, false), newEventLog()
		asked := 0
		runClient(t, j, ClientConfig{Addrs: []string{n.addr()}, TokenSource: func(_ context.Context, renew bool) (string, error) {
			asked++
			return fmt.Sprintf("token-%d-%v", asked, renew), nil
		}})
		peer := n.nextClient(t)
		if string(peer.body.Token) != "token-1-false" {
			t.Fatalf("token %q", peer.body.Token)
		}
		peer.accept(1, 1)
		peer.send(wire.Frame{Type: wire.Token, Size: 60})
		if f := peer.readFrame(); f.Type != wire.Token || string(f.Payload) != "token-2-true" {
			t.Fatalf("%v %q", f.Type, f.Payload)
		}
		peer.send(wire.Frame{Type: wire.Close, Code: wire.CodeTokenExpired})
		if peer = n.nextClient(t); string(peer.body.Token) != "token-3-true" {
			t.Fatalf("token %q", peer.body.Token)
		}
	})
}

func TestClientSendBufferIsBounded(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n, j := newFakeNode(t, false), newEventLog()
		c, _ := runClient(t, j, ClientConfig{Addrs: []string{n.addr()}, Keep: 10_000})
		peer := n.nextClient(t)
		var err error
		sent := 0
		for ; err == nil; sent++ {
			if sent > 100 {
				t.Fatal("send buffer is unbounded")
			}
			err = c.Send(make([]byte, 1000))
		}
		if !errors.Is(err, ErrFull) || sent < 5 {
			t.Fatalf("after %d messages: %v", sent, err)
		}
		peer.accept(1, 1)
		for i := 1; i < sent; i++ {
			peer.readMessage(uint64(i))
		}
		if err := c.Send(make([]byte, 1000)); err != nil {
			t.Errorf("after the buffer was sent: %v", err)
		}
	})
}

func TestClientRejectsAnInvalidHandshake(t *testing.T) {
	for name, answer := range map[string]string{
		"not native":   "HTTP/1.1 400 Bad Request\r\n\r\n",
		"4 GiB frame":  "TRK1\x01\x01\x00\x00\x00\x00\xff\xff\xff\xff",
		"unknown type": "TRK1\x01\x01\x00\x00\x00\x00\x00\x00\x00\x02\xee\x00",
		"nothing":      "",
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				n := newFakeNode(t, false)
				c, err := NewClient(ClientConfig{Addrs: []string{n.addr()}, App: testApp, Room: "5", Dial: memnet.DialFunc(t)})
				if err != nil {
					t.Fatal(err)
				}
				go func() {
					peer := <-n.clients
					peer.nc.Write([]byte(answer))
					peer.nc.(memnet.HalfCloser).CloseWrite()
				}()
				ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
				defer cancel()
				if conn, err := c.join.connect(ctx, n.addr()); conn != nil || err == nil {
					t.Fatalf("connection: %v, %v", conn, err)
				}
			})
		})
	}
}

func TestClientConfigIsChecked(t *testing.T) {
	good := ClientConfig{Addrs: []string{"wss://localhost"}, App: testApp, Room: "5"}
	for name, change := range map[string]func(*ClientConfig){
		"no address": func(c *ClientConfig) { c.Addrs = nil },
		"scheme":     func(c *ClientConfig) { c.Addrs = []string{"http://x"} },
		"no port":    func(c *ClientConfig) { c.Addrs = []string{"tcp://x"} },
		"no host":    func(c *ClientConfig) { c.Addrs = []string{"wss://"} },
		"app":        func(c *ClientConfig) { c.App = testApp[1:] },
		"room":       func(c *ClientConfig) { c.Room = strings.Repeat("a", 65) },
		"version":    func(c *ClientConfig) { c.Version = strings.Repeat("1", 65) },
		"message":    func(c *ClientConfig) { c.MaxMessage = 1 << 30 },
	} {
		cfg := good
		change(&cfg)
		if _, err := NewClient(cfg); err == nil {
			t.Errorf("%s was accepted", name)
		}
	}
	if _, err := NewClient(good); err != nil {
		t.Error(err)
	}
}

// Rule 11.4: The Go client drops no message that `Send` has accepted, and logs a loss that no callback reports.
func TestClientRepeatsMoreThanKeep(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n, j := newFakeNode(t, false), newEventLog()
		c, _ := runClient(t, j, ClientConfig{Addrs: []string{n.addr()}, Keep: 3 * (messageOverhead + 1)})
		peer := n.nextClient(t)
		peer.accept(1, 1)
		for i := uint64(1); i <= 6; i++ {
			if err := c.Send([]byte("x")); err != nil {
				t.Fatal(err)
			}
			peer.readMessage(i)
		}
		peer.send(wire.Frame{Type: wire.Ack, Seq: 1}, wire.Frame{Type: wire.Repeat, Seq: 2})
		for i := uint64(2); i <= 6; i++ {
			peer.readMessage(i)
		}
	})
}

// Proves rule 11.4.
func TestClientLogsLossesThatNoCallbackReports(t *testing.T) {
	var log strings.Builder
	c, err := NewClient(ClientConfig{Addrs: []string{"ws://" + refusingAddr}, App: testApp, Room: "5", Log: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	c.receive.reportGap(Gap{Lost: 7})
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := errors.Join(c.Send(nil), c.Send(nil), c.Run(ended)); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(log.String(), "messages=7") || !strings.Contains(log.String(), "messages=2") {
		t.Errorf("got the log %q", log.String())
	}
}

func TestClientUsesTheConfiguredDial(t *testing.T) {
	for scheme, web := range map[string]bool{"tcp": false, "ws": true} {
		n, j := newFakeNode(t, web), newEventLog()
		_, listens, _ := strings.Cut(n.addr(), "://")
		runClient(t, j, ClientConfig{
			Addrs: []string{scheme + "://" + refusingAddr},
			Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
				j.record("dial %s", addr)
				return new(net.Dialer).DialContext(ctx, network, listens)
			},
		})
		j.awaitLine(t, "dial "+refusingAddr)
		n.nextClient(t).accept(1, 1)
	}
}
