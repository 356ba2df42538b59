package request_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/internal/limits/memory"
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
		"before its response":          {sent: size, after: func(s *fakeSession) { s.Answer(200, "", "done") }, status: 200, message: "done"},
		"before its repeat":            {sent: size, after: func(s *fakeSession) { s.Out.Close(wire.CodeUnhandled, "") }, status: 503, message: "--buffer-memory"},
	} {
		t.Run(name, func(t *testing.T) {
			memory, blocked := memory.NewBudget(512<<10), make(chan struct{})
			w := newFixture(t, func(_ *Config, d *Deps, rt *fakeRouter) {
				var abandoned <-chan struct{}
				block := func(q entrance.JoinRequest, step string) bool {
					if q.User != "eve" || step != c.blocks {
						return false
					}
					q.Out.Waiting()
					close(blocked)
					<-abandoned
					return true
				}
				d.Memory = memory
				rt.BeforeJoin = func(ctx context.Context, q entrance.JoinRequest) *entrance.Refusal {
					if q.User == "eve" {
						abandoned = ctx.Done()
					}
					if block(q, "join") {
						return &entrance.Refusal{Code: wire.CodeGoingAway}
					}
					return nil
				}
				rt.OnDown = func(s *fakeSession, body []byte) error {
					switch {
					case block(s.Join, "send"):
						return errors.New("abandoned")
					case s.Join.User == "ann":
						s.Answer(200, "", fmt.Sprint(len(body)))
					default:
						s.Got <- ""
					}
					return nil
				}
			})
			eve := w.SendRaw(postOf("eve", size, c.sent))
			testenv.WaitFor(t, "the body is counted", func() bool { used, _ := memory.Used(); return used >= size-1 })
			var session *fakeSession
			if c.after != nil {
				session = w.AwaitRequest()
				testenv.WaitFor(t, "the body is sent", func() bool { return w.Router.Flushes.Load() > 0 })
			} else if c.blocks != "" {
				testenv.Receive(t, blocked, "the request does not wait")
			}
			w.SendRaw(postOf("ann", 30_000, 30_000)).Expect(200, "30000")
			if c.after != nil {
				c.after(session)
			}
			eve.Expect(c.status, c.message)
			testenv.WaitFor(t, "the memory is free", func() bool { used, _ := memory.Used(); return used == 0 })
			if _, evictions := memory.Used(); evictions != 1 {
				t.Errorf("%d evictions", evictions)
			}
		})
	}
}

// Proves rule 40.2.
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
			w.Call("GET", "")
		}
		w.SendRaw("GET /room/abc HTTP/1.1\r\n"+bearer+"\r\n").Expect(503, name)
		ann := w.SendRaw(postOf("ann", 0, 0))
		w.AwaitRequest().Answer(200, "", "")
		ann.Expect(200, "")
	}
}

// Rule 40.4: An IPv6 /48 has the limits of four addresses.
func TestConnectionsOfASubnetAreLimited(t *testing.T) {
	w := newFixture(t, func(c *Config, _ *Deps, _ *fakeRouter) {
		c.ConnsPerIP, c.ProxyFrom = 1, []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	})
	from := func(addr string) string { return "X-Forwarded-For: " + addr + "\r\n" }
	for i := range 4 {
		w.Call("GET", from(fmt.Sprintf("2001:db8:1:%d::1", i)))
	}
	w.SendRaw("GET /room/abc HTTP/1.1\r\n"+bearer+from("2001:db8:1:4::1")+"\r\n").Expect(429, "--limit-conns-per-ip")
	w.Call("GET", from("2001:db8:2::1"))
}
