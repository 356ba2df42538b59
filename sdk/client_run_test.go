package sdk

import (
	"testing"

	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/wire"
)

var goAwayFrame = wire.Frame{Type: wire.GoAway, Code: wire.CodeGoingAway}

// Rule 22.3: A Go or JavaScript SDK that is asked to leave keeps its connection until another node has accepted it.
func TestClientKeepsItsConnectionUntilAnotherNodeAcceptsIt(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, b, j := newFakeNode(t, true), newFakeNode(t, false), newEventLog()
		c, _ := runClient(t, j, ClientConfig{Addrs: []string{a.addr(), b.addr()}, InOrder: true})
		old := a.nextClient(t)
		old.accept(1, 1)
		old.send(goAwayFrame)
		b.nextClient(t).reject(wire.CodeRestart, "")
		a.nextClient(t).reject(wire.CodeRestart, "")
		next := b.nextClient(t)

		// The old connection works in both directions while the next node has yet to answer.
		c.Send([]byte("m1"))
		old.readMessage(1)
		old.send(wire.Frame{Type: wire.Ack, Seq: 1}, dataFrame(1, "one"))
		j.expect(t, "connected 5 resumed false", "message one")
		if err := c.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}

		// The next node continues from the numbers in Connect.
		next.accept(next.body.Next, next.body.Seen+1)
		next.send(dataFrame(1, "one"), dataFrame(2, "two"))
		j.expect(t, "disconnected", "connected 5 resumed true", "message two")
		c.Send([]byte("m2"))
		if got := string(next.readMessage(1)); got != "m1" {
			t.Errorf("the next node got %q, want the message that Connect announced", got)
		}
	})
}

// The room moves while the client changes nodes. Both nodes then start with the new backend's first message.
func TestClientGetsNoMessageTwiceIfItsRoomMovesMeanwhile(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, b, j := newFakeNode(t, false), newFakeNode(t, false), newEventLog()
		runClient(t, j, ClientConfig{Addrs: []string{a.addr(), b.addr()}, InOrder: true})
		old := a.nextClient(t)
		old.accept(1, 1)
		old.send(goAwayFrame)
		next := b.nextClient(t)
		const first = 5 * wire.SequenceStride
		gap := wire.Frame{Type: wire.Gap, Index: first, Seq: first}
		old.send(gap, dataFrame(first, "one"))
		j.expect(t, "connected 5 resumed false", "gap 0-0 lost 0 certain false", "message one")
		next.accept(1, 1)
		next.send(gap, dataFrame(first, "one"), dataFrame(first+1, "two"))
		j.expect(t, "disconnected", "connected 5 resumed true", "message two")
	})
}

func TestClientStaysIfTheNextNodeRejectsItForGood(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, b, j := newFakeNode(t, false), newFakeNode(t, false), newEventLog()
		runClient(t, j, ClientConfig{Addrs: []string{a.addr(), b.addr()}, InOrder: true})
		old := a.nextClient(t)
		old.accept(1, 1)
		old.send(goAwayFrame)
		next := b.nextClient(t)
		next.reject(wire.CodeVersion, "")
		_, _ = next.in.t.Receive(nil) // returns when the client has closed the connection
		old.send(dataFrame(1, "one"))
		j.expect(t, "connected 5 resumed false", "message one")
	})
}

func TestKickEndsTheSearchForAnotherNode(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, b, j := newFakeNode(t, false), newFakeNode(t, false), newEventLog()
		c, _ := runClient(t, j, ClientConfig{Addrs: []string{a.addr(), b.addr()}, InOrder: true})
		old := a.nextClient(t)
		old.accept(1, 1)
		old.send(goAwayFrame)
		b.nextClient(t)
		c.Send([]byte("never acknowledged"))
		old.readMessage(1)
		old.send(wire.Frame{Type: wire.Close, Code: 4999})
		if err := c.Flush(t.Context()); err != ErrGone {
			t.Errorf("Flush returned %v, want ErrGone", err)
		}
	})
}
