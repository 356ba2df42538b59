package sdk

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/homing"
	"github.com/trunkline-edge/trunkline/sdk/internal/dial"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file tries a second connection while the first one works. If anything goes wrong, the first one simply continues.

const (
	// trialTimeout is how long a connection has to prove itself after the node has accepted it.
	trialTimeout = 5 * time.Second
	trialPoll    = 25 * time.Millisecond
	// trialSamples is the number of round trips of which one must be shorter than those of the first connection.
	trialSamples = 3
	// maxHeld limits the bytes that a connection on trial holds back.
	maxHeld = 2 * maxMessage
)

// movableAnswer is a node's reply to the heartbeat with the number seq.
type movableAnswer struct {
	seq     uint64
	movable bool
}

// nextQuestion returns a heartbeat that asks whether the session is movable.
func (conn *connection) nextQuestion() *wire.Frame {
	conn.questions++
	return &wire.Frame{Type: wire.Heartbeat, Seq: conn.questions, Size: wire.Movable}
}

// passAnswer hands the reply to a question to askMovable. Only the reader calls it.
func (conn *connection) passAnswer(f *wire.Frame) {
	if f.Seq == 0 {
		return
	}
	select {
	case <-conn.answers: // it came too late
	default:
	}
	conn.answers <- movableAnswer{f.Seq, f.Size == wire.Movable}
}

// askMovable asks the current node whether the session could continue elsewhere without loss, and measures the round trip.
func (c *Client) askMovable(ctx context.Context, conn *connection) bool {
	c.mu.Lock()
	out := c.out
	c.mu.Unlock()
	if out == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	question, began := conn.nextQuestion(), time.Now()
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

// tryMove returns a connection to target that is nearer than current, and can replace it without loss.
func (c *Client) tryMove(ctx context.Context, current *connection, target nodeTarget) (*connection, error) {
	current.delaysAcks.Store(true) // the backend must keep what the new node asks for
	next, err := c.connectWith(ctx, target.origin, c.currentToken(), func(ctx context.Context, origin string) dial.Result[dial.Transport] {
		return c.nodes.DialOne(ctx, origin, target.at)
	})
	if err == nil {
		err = c.runTrial(ctx, next, current.leastRTT)
	}
	if err != nil {
		current.delaysAcks.Store(false)
		c.withdrawNext()
		c.dropCompleted()
		return nil, err
	}
	return next, nil
}

// runTrial waits until the backend has the session on conn, and closes conn if that fails.
func (c *Client) runTrial(ctx context.Context, conn *connection, currentRTT time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { conn.t.Close() })
	t := trial{conn: conn}
	err := t.run(ctx, currentRTT)
	if !stop() {
		err = fmt.Errorf("wait for the backend at %s: %w", conn.addr, ctx.Err())
	}
	if err == nil && !c.isAnnounced() {
		err = errors.New("the backend has given up messages that the new node expects")
	}
	if err != nil {
		conn.t.Close()
		return err
	}
	conn.in.buf, conn.in.used = slices.Concat(t.held, conn.in.buf[conn.in.used:]), 0
	return nil
}

// trial holds back the frames of a second connection.
type trial struct {
	conn *connection
	held []byte
}

func (t *trial) run(ctx context.Context, currentRTT time.Duration) error {
	for samples := 0; samples < trialSamples; {
		movable, err := t.ask()
		if err != nil {
			return err
		}
		if movable && homing.Nearer(t.conn.leastRTT, currentRTT) {
			return nil
		}
		if movable {
			samples++
		}
		if !chans.Sleep(ctx, trialPoll) {
			return ctx.Err()
		}
	}
	return fmt.Errorf("the round trip to %s is %v, which is no gain", t.conn.addr, t.conn.leastRTT)
}

// ask is like Client.askMovable for a connection that has no reader yet.
func (t *trial) ask() (movable bool, err error) {
	began := time.Now()
	if err := t.conn.t.Send(wire.AppendFrame(nil, t.conn.nextQuestion())); err != nil {
		return false, err
	}
	for len(t.held) < maxHeld {
		var f wire.Frame
		if err := t.conn.in.readFrame(&f); err != nil {
			return false, err
		}
		switch {
		case f.Type == wire.HeartbeatAck:
			t.conn.leastRTT = min(t.conn.leastRTT, time.Since(began))
			return f.Size == wire.Movable, nil
		case f.Type == wire.Gap || f.Type == wire.GoAway || f.Type == wire.Close:
			return false, fmt.Errorf("%s has sent a %v frame", t.conn.addr, f.Type)
		case f.Type != wire.Data || f.Flags&wire.Unreliable == 0: // an unreliable message would be stale
			t.held = wire.AppendFrame(t.held, &f)
		}
	}
	return false, fmt.Errorf("%s has sent %d bytes without an answer", t.conn.addr, len(t.held))
}

// isAnnounced reports whether the client still keeps the messages that a pending connection expects.
func (c *Client) isAnnounced() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.announced != 0
}

// dropCompleted drops the acknowledged messages that were kept for a pending connection.
func (c *Client) dropCompleted() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dropOldest(c.countUpTo(c.completed, c.nextUnsent))
}

// heartbeatAck returns the reply to a node's heartbeat, which acknowledges the messages up to seq unless a trial runs.
func (conn *connection) heartbeatAck(seq uint64) *wire.Frame {
	if conn.delaysAcks.Load() {
		seq = 0
	}
	return &wire.Frame{Type: wire.HeartbeatAck, Seq: seq}
}
