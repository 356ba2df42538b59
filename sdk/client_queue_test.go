package sdk

import (
	"errors"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func newSendQueue(keep int) *sendQueue {
	q := new(sendQueue)
	q.init(keep)
	return q
}

func TestQueueKeepsWhatAConnectionMayAskFor(t *testing.T) {
	for name, c := range map[string]struct {
		steps  func(q *sendQueue) // after the messages 1 to 3 were sent
		oldest uint64             // that can still be resent
		lost   int                // at a stop
	}{
		"unacknowledged":       {func(*sendQueue) {}, 1, 3},
		"acknowledged":         {func(q *sendQueue) { q.acknowledge(2) }, 3, 1},
		"announced":            {func(q *sendQueue) { q.announce(); q.acknowledge(2) }, 1, 1},
		"after a failed trial": {func(q *sendQueue) { q.announce(); q.acknowledge(2); q.withdraw(); q.dropCompleted() }, 3, 1},
		"awaiting a resend":    {func(q *sendQueue) { q.detach(); q.acknowledge(2) }, 1, 1},
		"on a new connection":  {func(q *sendQueue) { q.detach(); q.announce(); q.startAt(2) }, 2, 2},
	} {
		q := newSendQueue(defaultKeep)
		for range 3 {
			_ = q.add([]byte("x"))
		}
		q.appendUnsent(nil)
		c.steps(q)
		if q.resendFrom(c.oldest-1) || !q.resendFrom(c.oldest) {
			t.Errorf("%s: has %v, want the messages from %d", name, q.pending, c.oldest)
		}
		var f wire.Frame
		if _, err := f.DecodeFirst(q.appendUnsent(nil)); err != nil || f.Seq != c.oldest {
			t.Errorf("%s: resends message %d first (%v), want %d", name, f.Seq, err, c.oldest)
		}
		if lost := q.stop(); lost != c.lost {
			t.Errorf("%s: gives up %d messages, want %d", name, lost, c.lost)
		}
	}
}

// After a reconnect, an acknowledgement can cover messages that the client has not resent yet. The client must still resend
// them, because the node requires consecutive sequence numbers.
func TestAckOfAnEarlierConnectionSkipsNothing(t *testing.T) {
	q := newSendQueue(1 << 20)
	for range 5 {
		if err := q.add([]byte("x")); err != nil {
			t.Fatal(err)
		}
	}
	q.startAt(2)
	q.nextUnsent = 2 // mark messages 2 and 3 as sent
	q.acknowledge(4)
	if q.nextUnsent != 0 || len(q.pending) != 2 || q.pending[0].seq != 4 {
		t.Errorf("kept %v, the next is at %d", q.pending, q.nextUnsent)
	}
	q.startAt(6)
	if len(q.pending) != 0 || q.pendingBytes != 0 {
		t.Errorf("kept %v, %d bytes", q.pending, q.pendingBytes)
	}
}

// Proves rule 11.4.
func TestSentMessagesAreBoundedAndNeverDropped(t *testing.T) {
	q := newSendQueue(defaultKeep)
	message := make([]byte, 1<<20-messageOverhead)
	accepted := 0
	for ; accepted < 100 && q.add(message) == nil; accepted++ {
		q.appendUnsent(nil)
	}
	if err := q.add(message); !errors.Is(err, ErrFull) || accepted != 33 || len(q.pending) != accepted {
		t.Fatalf("accepted %d messages, kept %d, and then got %v", accepted, len(q.pending), err)
	}
	q.acknowledge(2)
	q.detach()
	if first, second := q.add(message), q.add(message); first != nil || !errors.Is(second, ErrFull) {
		t.Errorf("while disconnected, got %v and %v; want space for Keep bytes", first, second)
	}
}
