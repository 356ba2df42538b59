package client

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// postOf returns a user's request that announces length bytes, and has the first sent of them.
func postOf(user string, length, sent int) string {
	return fmt.Sprintf("POST /room/abc HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer good.%s.x\r\nContent-Length: %d\r\n\r\n%s",
		user, length, strings.Repeat("x", sent))
}

// Eve's body fills the memory for bodies, and Ann's smaller one evicts it, in each state of Eve's request.
func TestEvictedBodyIsAnswered(t *testing.T) {
	const size = 100_000
	for name, c := range map[string]struct {
		sent    int
		blocks  string
		after   func(*fakeSession) // nil unless the backend has the body
		status  int
		message string
	}{
		"while it arrives":             {sent: size - 1, status: 503, message: "--buffer-memory"},
		"while it waits for a backend": {sent: size, blocks: "join", status: 503, message: "--buffer-memory"},
		"while it waits for space":     {sent: size, blocks: "send", status: 503, message: "--buffer-memory"},
		"before its response":          {sent: size, after: func(s *fakeSession) { s.answer(200, "", "done") }, status: 200, message: "done"},
		"before its repeat":            {sent: size, after: func(s *fakeSession) { s.out.Close(wire.CodeUnhandled, "") }, status: 503, message: "--buffer-memory"},
	} {
		t.Run(name, func(t *testing.T) {
			memory, blocked := pipe.NewBudget(512<<10), make(chan struct{})
			w := newFixture(t, func(_ *Config, d *Deps, rt *fakeRouter) {
				var abandoned <-chan struct{}
				block := func(q JoinRequest, step string) bool {
					if q.User != "eve" || step != c.blocks {
						return false
					}
					q.Out.Waiting()
					close(blocked)
					<-abandoned
					return true
				}
				d.Memory = memory
				rt.admit = func(ctx context.Context, q JoinRequest) *Refusal {
					if q.User == "eve" {
						abandoned = ctx.Done()
					}
					if block(q, "join") {
						return &Refusal{Code: wire.CodeGoingAway}
					}
					return nil
				}
				rt.onDown = func(s *fakeSession, body []byte) error {
					switch {
					case block(s.r, "send"):
						return errors.New("abandoned")
					case s.r.User == "ann":
						s.answer(200, "", fmt.Sprint(len(body)))
					default:
						s.got <- ""
					}
					return nil
				}
			})
			eve := w.sendRaw(postOf("eve", size, c.sent))
			testenv.WaitFor(t, "the body is counted", func() bool { used, _ := memory.Used(); return used >= size-1 })
			var session *fakeSession
			if c.after != nil {
				session = w.awaitRequest()
				testenv.WaitFor(t, "the body is sent", func() bool { return w.router.flushes.Load() > 0 })
			} else if c.blocks != "" {
				testenv.Receive(t, blocked, "the request does not wait")
			}
			w.sendRaw(postOf("ann", 30_000, 30_000)).expect(200, "30000")
			if c.after != nil {
				c.after(session)
			}
			eve.expect(c.status, c.message)
			testenv.WaitFor(t, "the memory is free", func() bool { used, _ := memory.Used(); return used == 0 })
			if _, evictions := memory.Used(); evictions != 1 {
				t.Errorf("%d evictions", evictions)
			}
		})
	}
}

func TestOneUserLeavesRequestsForOthers(t *testing.T) {
	for name, served := range map[string]int{"--limit-requests-per-room": 94, "--limit-conns-per-app": 93} {
		limit := func(c *Config, _ *Deps, _ *fakeRouter) {
			if name == "--limit-conns-per-app" {
				c.ConnsPerApp = 100
			} else {
				c.RequestsPerRoom = 100
			}
		}
		w := newFixture(t, limit)
		for range served {
			w.call("GET", "")
		}
		w.sendRaw("GET /room/abc HTTP/1.1\r\n"+bearer+"\r\n").expect(503, name)
		ann := w.sendRaw(postOf("ann", 0, 0))
		w.awaitRequest().answer(200, "", "")
		ann.expect(200, "")
	}
}

func TestOneUserLeavesSessionsForOthers(t *testing.T) {
	w := newFixture(t, func(c *Config, _ *Deps, _ *fakeRouter) { c.ConnsPerApp = 100 })
	join := func(user string) *wsConn {
		c := w.dial("/connect/" + testApp.String())
		c.send(0x82, `{"stateId":"abc","token":"good.`+user+`.x"}`)
		return c
	}
	for range 93 {
		join("eve").expect(0x82, "")
	}
	join("eve").expectClose(wire.CodeTryLater)
	join("ann").expect(0x82, "")
}

func TestConnectionsOfASubnetAreLimited(t *testing.T) {
	w := newFixture(t, func(c *Config, _ *Deps, _ *fakeRouter) {
		c.ConnsPerIP, c.ProxyFrom = 1, []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	})
	from := func(addr string) string { return "X-Forwarded-For: " + addr + "\r\n" }
	for i := range 4 {
		w.call("GET", from(fmt.Sprintf("2001:db8:1:%d::1", i)))
	}
	w.sendRaw("GET /room/abc HTTP/1.1\r\n"+bearer+from("2001:db8:1:4::1")+"\r\n").expect(429, "--limit-conns-per-ip")
	w.call("GET", from("2001:db8:2::1"))
}
