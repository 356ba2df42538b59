package request_test

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/network/pipe"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestRequestsThatTheNodeAnswersArePaced(t *testing.T) {
	for request, status := range map[string]int{
		"GET /room/abc?token=bad HTTP/1.1\r\nHost: x\r\n\r\n":                                                 401,
		"OPTIONS /room/abc HTTP/1.1\r\nHost: x\r\nOrigin: null\r\nAccess-Control-Request-Method: PUT\r\n\r\n": 204,
	} {
		memnet.Test(t, func(t *testing.T) {
			w, start := newFixture(t, func(c *Config, _ *Deps, _ *fakeRouter) { c.MessagesPerSecond = 10 }), time.Now()
			c := w.SendRaw(strings.Repeat(request, 21))
			for range 21 {
				c.Expect(status, "")
			}
			if took := time.Since(start); took < time.Second {
				t.Errorf("21 responses with status %d took only %v", status, took)
			}
			_ = c.Close()
		})
	}
}

func TestQuietStreamEndsWithAClientThatIsNoLongerRead(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	c, s := w.Call("GET", "")
	if _, ok := pipe.TCPInfoOf(c.Conn.(*net.TCPConn)); !ok {
		t.Skip("the kernel does not report the state of a connection")
	}
	s.Begin(200, 0, "", "")
	c.Response("GET")
	_, _ = io.WriteString(c, strings.Repeat("x", 17<<10))
	_ = c.Close()
	s.AwaitLeave(t)
}

// Proves rule web.11.
func TestUnreadUploadEndsWithItsClient(t *testing.T) {
	t.Parallel()
	w := newFixture(t, withUploads, func(c *Config, _ *Deps, _ *fakeRouter) { c.Ping = 160 * time.Millisecond })
	c := w.SendRaw("PUT /room/abc HTTP/1.1\r\n" + bearer + "Transfer-Encoding: chunked\r\n\r\n400000\r\n")
	if _, ok := pipe.TCPInfoOf(c.Conn.(*net.TCPConn)); !ok {
		t.Skip("the kernel does not report the state of a connection")
	}
	go func() { _, _ = c.Write(make([]byte, 4<<20)) }()
	s := w.awaitSession()
	s.Begin(200, 0, "", "")
	c.Response("PUT")
	for cost := 0; cost < wire.RequestWindow; {
		cost += len(s.NextMessage(t)) + wire.RequestMessageCost
	}
	_ = c.Conn.(*net.TCPConn).SetLinger(0)
	_ = c.Close()
	s.AwaitLeave(t)
}
