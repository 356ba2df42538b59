package link

import (
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file drops unreliable frames that would have to wait. Once queued, a frame is part of the stream and must arrive.
//
// A tunnel and a client use pipe.StaleFilter, which estimates the wait from the kernel's queue, and lets a connection catch up after
// a burst. A link's bytes also wait in its ring, in relays and for a new connection. So a link measures how long earlier bytes have
// really waited, drops as soon as that is too long, and drops all unreliable frames while it is disconnected.

const (
	// maxSendWait is how long bytes may wait in the ring or the kernel before the stream takes no more unreliable frames.
	maxSendWait = 100 * time.Millisecond
	// maxAckWait is the same for the lateness of an acknowledgement. That reveals queues elsewhere, as in a relay.
	maxAckWait = 500 * time.Millisecond
	// ackExcuse is the input after which that wait starts anew. An acknowledgement queues behind the peer's own data, and is then late
	// although this direction is clear.
	ackExcuse = 8 << 10
)

// lag follows two recent places in a stream, to see how long the one takes to be sent and the other to be acknowledged.
type lag struct {
	toSend, toAck landmark
	received      uint64 // the stream's input at toAck.at
}

// landmark is the end that a stream had at some time.
type landmark struct {
	offset uint64
	at     time.Time
}

func isUnreliable(frame []byte) bool {
	if len(frame) < 6 || wire.Flags(frame[5])&wire.Unreliable == 0 {
		return false
	}
	t := wire.Type(frame[4])
	return t == wire.Data || t == wire.Broadcast
}

// queueFrames queues complete frames that fit in one item. If some may be unreliable and the stream lags, it leaves those out. The
// caller holds the lock of the link's lanes.
func (s *stream) queueFrames(flow uint32, frames []byte, unreliable bool) error {
	drops := unreliable && s.checkLag()
	if !drops {
		return s.queueItem(itemFrames, flow, frames)
	}
	for len(frames) > 0 {
		n := 0
		for n < len(frames) && !isUnreliable(frames[n:]) {
			n += frameSize(frames[n:])
		}
		if n == 0 {
			n = frameSize(frames)
			s.countStale()
		} else if err := s.queueItem(itemFrames, flow, frames[:n]); err != nil {
			return err
		}
		frames = frames[n:]
	}
	return nil
}

func (s *stream) countStale() {
	s.link.lanes.dropped++
	if count := s.links.deps.OnStale; count != nil {
		count()
	}
}

// checkLag reports whether a frame would be stale by the time it arrives. It advances the landmarks that the stream has passed.
func (s *stream) checkLag() bool {
	s.mu.Lock()
	c := s.conn
	end := s.out.end
	sent := s.sent
	acked := s.out.acked
	s.mu.Unlock()
	if c == nil || end-sent >= maxBacklog {
		return true
	}
	now := time.Now()
	lag := &s.lag
	received := s.received.Load()
	if acked >= lag.toAck.offset || received-lag.received >= ackExcuse {
		lag.toAck = landmark{end, now}
		lag.received = received
	} else if now.Sub(lag.toAck.at) > s.link.lanes.roundTrip+s.links.cfg.AckDelay+maxAckWait {
		return true
	}
	if now.Sub(lag.toSend.at) < maxSendWait {
		return false
	}
	if acked < lag.toSend.offset && end-sent+uint64(c.base.Pending()+c.base.Unsent()) > end-lag.toSend.offset {
		return true
	}
	lag.toSend = landmark{end, now}
	return false
}
