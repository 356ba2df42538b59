package sdk

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/sdk/internal/nearer"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// trialTimeout is how long a trial waits for a second connection, to a nearer node, to become usable after that node has accepted it.
	trialTimeout = 5 * time.Second
	trialPoll    = 25 * time.Millisecond
	// trialSamples is how many round trips a trial measures. At least one must be clearly shorter than the first connection's round trip.
	trialSamples = 3
	// maxDeferred is how many bytes of frames a trial may buffer while it tests a connection to a nearer node. Beyond that, the trial fails.
	maxDeferred = 2 * maxMessage
)

// movableAnswer is a node's reply to the heartbeat with the number seq: whether the session could continue at another node without loss.
type movableAnswer struct {
	seq     uint64
	movable bool
}

// nextQuestion returns a numbered heartbeat that asks the node whether the session could continue at another node without loss.
func (conn *connection) nextQuestion() *wire.Frame {
	conn.questions++
	return &wire.Frame{Type: wire.Heartbeat, Seq: conn.questions, Size: wire.Movable}
}

// passAnswer hands the node's reply to a heartbeat of nextQuestion over to askMovable, in place of any unread reply. It ignores replies
// without a number. Only the connection's reader calls it.
func (conn *connection) passAnswer(f *wire.Frame) {
	if f.Seq == 0 {
		return
	}
	select {
	case <-conn.answers: // drop an earlier answer that came too late
	default:
	}
	conn.answers <- movableAnswer{f.Seq, f.Size == wire.Movable}
}

// askMovable asks the current node in a heartbeat whether the session could continue elsewhere without loss, returns the answer, and lowers
// conn.leastRTT to the round trip if that is shorter. It returns false if no answer comes in time, or if out, the connection's outbox, is
// nil because the connection is not being served.
func (conn *connection) askMovable(ctx context.Context, out *outbox) bool {
	if out == nil {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	question := conn.nextQuestion()
	began := time.Now()
	out.sendControl(question)

	for {
		select {
		case answer := <-conn.answers:
			if answer.seq == question.Seq {
				conn.leastRTT = min(conn.leastRTT, time.Since(began))
				return answer.movable
			}
		case <-ctx.Done():
			return false
		}
	}
}

// heartbeatAck returns the reply to a node's heartbeat, which acknowledges the messages up to seq. While the client tests a second
// connection, the reply acknowledges nothing, so that the backend keeps the messages that the new node will ask for.
func (conn *connection) heartbeatAck(seq uint64) *wire.Frame {
	if conn.delaysAcks.Load() {
		seq = 0
	}
	return &wire.Frame{Type: wire.HeartbeatAck, Seq: seq}
}

// trial tests a client's second connection, to a nearer node, while the first one works. If anything goes wrong, the first connection
// simply continues. The goroutine of the nearerFinder owns the trial.
type trial struct {
	join    *joiner
	queue   *sendQueue
	current *connection

	next     *connection // nil until its node has accepted it; the trial is its only reader
	deferred []byte      // frames that arrived on next during the trial; its reader handles them once next has replaced current
}

// run opens a second connection, to target, and returns it if it is nearer than the current one and can replace it without loss. Meanwhile
// the current connection acknowledges no messages. After a failure, run lets it acknowledge again, withdraws the send queue's announcement,
// and drops the acknowledged messages that the queue has kept for the second connection.
func (t *trial) run(ctx context.Context, target nodeTarget) (_ *connection, err error) {
	t.current.delaysAcks.Store(true) // the backend must keep the messages that the new node will ask for
	t.next, err = t.join.connectTo(ctx, target)
	if err == nil {
		err = t.confirm(ctx)
	}
	if err != nil {
		t.current.delaysAcks.Store(false)
		t.queue.withdraw()
		t.queue.dropCompleted()
		return nil, err
	}
	return t.next, nil
}

// confirm waits for up to trialTimeout until the backend serves the session on t.next, and checks that t.next is nearer and that the queue
// still has the announced messages. It then gives the deferred frames back to the reader of t.next. After a failure, it closes t.next.
func (t *trial) confirm(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { t.next.t.Close() })
	err := t.measure(ctx)
	inTime := stop()

	if !inTime {
		err = fmt.Errorf("wait for the backend at %s: %w", t.next.addr, ctx.Err())
	}
	if err == nil && !t.queue.isAnnounced() {
		err = errors.New("the backend has given up messages that the new node expects")
	}
	if err != nil {
		t.next.t.Close()
		return err
	}

	t.next.in.unread(t.deferred)
	return nil
}

// measure polls the new node every trialPoll until it reports the session as movable, with a round trip that is clearly shorter than the
// current node's. It fails after trialSamples movable answers without such a round trip, if a question fails, or if ctx ends.
func (t *trial) measure(ctx context.Context) error {
	for samples := 0; samples < trialSamples; {
		movable, err := t.ask()
		if err != nil {
			return err
		}
		if movable && nearer.Nearer(t.next.leastRTT, t.current.leastRTT) {
			return nil
		}
		if movable {
			samples++
		}
		if !chans.Sleep(ctx, trialPoll) {
			return ctx.Err()
		}
	}
	return fmt.Errorf("the round trip to %s is %v, which is no gain", t.next.addr, t.next.leastRTT)
}

// ask sends a heartbeat that asks the new node whether the session is movable, returns the answer and records the round trip. Unlike
// connection.askMovable, it reads the connection itself, and keeps the frames before the answer, except unreliable messages, in t.deferred.
// It fails on a Gap, GoAway or Close frame, and once t.deferred is full.
func (t *trial) ask() (movable bool, err error) {
	conn := t.next
	began := time.Now()
	question := conn.nextQuestion()
	if err := conn.t.Send(wire.AppendFrame(nil, question)); err != nil {
		return false, err
	}

	for len(t.deferred) < maxDeferred {
		var f wire.Frame
		if err := conn.in.readFrame(&f); err != nil {
			return false, err
		}
		switch {
		case f.Type == wire.HeartbeatAck:
			conn.leastRTT = min(conn.leastRTT, time.Since(began))
			return f.Size == wire.Movable, nil
		case f.Type == wire.Gap || f.Type == wire.GoAway || f.Type == wire.Close:
			return false, fmt.Errorf("%s has sent a %v frame", conn.addr, f.Type)
		case f.Type != wire.Data || f.Flags&wire.Unreliable == 0: // an unreliable message would be stale
			t.deferred = wire.AppendFrame(t.deferred, &f)
		}
	}
	return false, fmt.Errorf("%s has sent %d bytes without an answer", conn.addr, len(t.deferred))
}
