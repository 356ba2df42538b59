//go:build e2e

package node

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Rule 8.1: Messages arrive in the order they were sent, from client to backend and back. Without a failure, none is lost or
// duplicated.
//
// Each native backend handles a client's messages in order and without duplicates. When a backend dies, the next one gets
// all unacknowledged messages: from the SDK, or from the node for a client without an SDK.
//
// Proves rule 12.1.
func TestMessagesKeepTheirOrderThroughAFailover(t *testing.T) {
	t.Parallel()
	testenv.CountsMessages(t)
	const messages, killAfter, victim = 1000, 300, "backend-1"
	c, a := harness.NewDev(t, "--grace", "1s").Start(), harness.NewApp("order")
	var events eventlog.Log[harness.Event]
	backends := attachBackends(t, c, 3, harness.Backend{App: a, OnEvent: events.Add})
	players := joinPlayers(t, c, a, 50, createRooms(t, c, a, 13))
	before := c.Rooms(a)
	waitForReplies := func(n int) {
		for _, p := range players {
			p.firstReply(t, func(r harness.Reply) bool { return r.Text == strconv.Itoa(n) })
		}
	}

	var sending errgroup.Group
	for _, p := range players {
		sending.Go(func() (err error) {
			for n, tick := 1, time.Tick(3*time.Millisecond); n < messages && err == nil; n++ {
				<-tick
				err = p.send(fmt.Append(nil, n))
			}
			return err
		})
	}
	waitForReplies(killAfter)
	backends[0].Kill()
	harness.WaitFor(t, "the node to remove the backend", func() bool { return c.Metric("trunkline_edge_backends_gone_total") > 0 })
	harness.Check(t, sending.Wait())
	for _, p := range players { // the last message always reaches the next backend
		harness.Check(t, p.send(fmt.Append(nil, messages)))
	}
	waitForReplies(messages)
	harness.WaitFor(t, "the backends' last events", func() bool {
		return len(events.Filter(func(e harness.Event) bool { return e.N == messages })) >= len(players)
	})

	after, moved := c.Rooms(a), 0
	for _, p := range players {
		p.checkUndisturbed(t)
		p.checkRepliesAscend(t)
		handled := map[string][]int{} // keyed by backend name
		for _, e := range events.Filter(func(e harness.Event) bool { return e.Op == "handled" && e.User == p.user }) {
			handled[e.Backend] = append(handled[e.Backend], e.N)
		}
		first, second := handled[before[p.room].BackendName], handled[after[p.room].BackendName]
		if before[p.room].BackendName != victim {
			checkSequence(t, p.user, first, 1, messages)
			if replies := len(p.replies.All()); len(handled) != 1 || replies != messages {
				t.Errorf("%s got %d replies from %d backends, want %d from one", p.user, replies, len(handled), messages)
			}
			continue
		}
		if len(handled) != 2 {
			t.Fatalf("%d backends handled messages of %s, want 2", len(handled), p.user)
		}
		checkSequence(t, p.user, first, 1, max(killAfter, len(first)))
		checkSequence(t, p.user, second, second[0], messages)
		if lost := second[0] - len(first) - 1; lost > 0 {
			t.Errorf("%s client %s lost %d messages", p.kind, p.user, lost)
		}
		moved++
	}
	if moved == 0 || moved == len(players) {
		t.Errorf("%d of %d clients moved, want some but not all", moved, len(players))
	}
}

func (p *player) checkRepliesAscend(t *testing.T) {
	t.Helper()
	last, seen := 0, map[string]bool{}
	for _, r := range p.replies.All() {
		n, _ := strconv.Atoi(r.Text)
		mayRepeat := !seen[r.Backend] // without a store, the next backend handles the unacknowledged messages again
		if n <= last && !mayRepeat {
			t.Fatalf("%s received reply %q after %d", p.user, r.Text, last)
		}
		last, seen[r.Backend] = n, true
	}
}
