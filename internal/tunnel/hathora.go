package tunnel

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/wire"
	"github.com/trunkline-edge/trunkline/wire/hathora"
)

// hathoraTunnel is the node's end of a Hathora tunnel.
type hathoraTunnel struct {
	*conn

	// Guarded by w.Acquire.
	rooms    map[wire.RoomID]*hathoraRoom // the latest Downlink of each room, until its End
	appended uint64                       // total bytes appended to w
	waiting  []*hathoraRoom               // exactly the rooms whose wait is not nil
}

func newHathora(c *conn) *hathoraTunnel {
	c.setDefaultKeepAlive()
	return &hathoraTunnel{conn: c, rooms: make(map[wire.RoomID]*hathoraRoom)}
}

func (t *hathoraTunnel) Confirm(wire.AppID, wire.BackendID, wire.Gen) {}

func (t *hathoraTunnel) GoAway()                                   {}
func (t *hathoraTunnel) AskToLeave()                               {}
func (t *hathoraTunnel) KeepIfSilent(func() bool)                  {}
func (t *hathoraTunnel) IsQuiet() bool                             { return false }
func (t *hathoraTunnel) IsBlocked() bool                           { return false }
func (t *hathoraTunnel) AbandonedFor() time.Duration               { return 0 }
func (t *hathoraTunnel) AwaitExit(context.Context) bool            { return false }
func (t *hathoraTunnel) AnswerPin(wire.RoomID, wire.Epoch, string) {}
func (t *hathoraTunnel) CancelCreate(wire.RoomID, wire.Epoch)      {}
func (t *hathoraTunnel) AnswerPost(PostTry, wire.PostResult)       {}
func (t *hathoraTunnel) SendTrace(Trace)                           {}
func (t *hathoraTunnel) SendNotice(Notice)                         {}
func (t *hathoraTunnel) FindRooms([]StoredRoom)                    {}
func (t *hathoraTunnel) ProbeStore(context.Context) error          { return nil }
func (t *hathoraTunnel) ProbeWrites(context.Context) error         { return nil }

func (t *hathoraTunnel) Features() wire.Features { return 0 }

func (t *hathoraTunnel) SendConnected(appID string) {
	b := t.w.Acquire()
	t.w.Release(t.appendFrame(b, func(b []byte) []byte { return hathora.AppendConnected(b, appID) }))
	t.Flush()
}

func (t *hathoraTunnel) Flush() { _ = t.w.FlushShared() }

func (t *hathoraTunnel) Close(reason string) { t.closeWithError(newError(reason, nil)) }

// appendFrame calls add to append one frame to the batch, and counts the frame and its bytes. It appends nothing once the tunnel has ended.
// The caller holds the write lock.
func (t *hathoraTunnel) appendFrame(b []byte, add func([]byte) []byte) []byte {
	if t.closed.Load() {
		return b
	}
	before := len(b)
	b = add(b)
	t.appended += uint64(len(b) - before)
	t.cfg.Counters.countSent(Hathora)
	return b
}

func (t *hathoraTunnel) Run(ctx context.Context, sink Sink) error {
	return t.run(ctx, func() error { return t.readLoop(sink) }, t.runTimers)
}

// readLoop reads a Hathora backend's frames and passes them to sink, until a read fails or a frame is invalid. After each read, it flushes
// the sink and the tunnel. The idle timeout starts with the first PING, and later reads renew it.
func (t *hathoraTunnel) readLoop(sink Sink) error {
	need := 1
	pinged := false
	first := true
	armed := time.Duration(0)

	for {
		b, err := t.fill(need)
		if err != nil {
			return err
		}

		used := 0
		frames := 0
		for {
			body, n, err := hathora.SplitFrame(b[used:], hathora.MaxFrame)
			if err != nil {
				if first && hasLittleEndianLength(b[used:]) {
					return newError(ReasonOldFraming, err)
				}
				return newError(ReasonLength, err)
			}
			if n == 0 {
				break
			}

			ping, err := t.deliver(body, sink)
			if err != nil {
				return hathoraError(first, err)
			}
			pinged = pinged || ping
			first = false
			used += n
			frames++
		}

		size, _ := hathora.FrameSize(b[used:]) // SplitFrame has validated the length
		need = max(len(b)-used+1, size)
		t.r.Discard(used)
		t.cfg.Counters.countReceived(Hathora, frames)
		sink.Flush()
		t.Flush()

		if now := t.age(); pinged && (armed == 0 || now-armed > time.Second) {
			armed = now
			t.setReadTimeout(t.cfg.HathoraIdle)
		}
	}
}

func hathoraError(first bool, err error) *Error {
	switch {
	case first:
		return newError(ReasonOldFraming, err)
	case errors.Is(err, hathora.ErrType):
		return newError(ReasonType, err)
	}
	return newError(ReasonFrame, err)
}

// deliver decodes one Hathora frame, and has sink send a message to a user or close a user's sessions. Any other frame is a PING, which
// needs no reply, and for which deliver only returns true.
func (t *hathoraTunnel) deliver(body []byte, sink Sink) (ping bool, err error) {
	f, err := hathora.DecodeFromStore(body)
	if err != nil {
		return false, err
	}
	switch f.Type {
	case hathora.SendMessage:
		sink.ToUser(f.State, 0, f.User, f.Data)
	case hathora.CloseConnection:
		sink.CloseUser(f.State, f.User)
	default:
		return true, nil
	}
	return false, nil
}

// runTimers polls the connection while senders are blocked, and wakes the senders once enough queued bytes have been written. When the
// tunnel ends, it wakes all of them and returns.
func (t *hathoraTunnel) runTimers() {
	drain := time.NewTimer(time.Hour)
	defer drain.Stop()
	for {
		select {
		case <-t.done:
			b := t.w.Acquire()
			for _, r := range t.waiting {
				r.wake()
			}
			t.waiting = nil
			t.w.Release(b)
			return
		case <-t.pollDrain:
			drain.Reset(drainPoll)
		case <-drain.C:
			stillBlocked := t.wakeDrained()
			if stillBlocked {
				drain.Reset(drainPoll)
			}
		}
	}
}

// wakeDrained wakes the senders of each waiting room if both the room and the tunnel have drained to half of their queue limits. It reports
// whether any sender is still blocked.
func (t *hathoraTunnel) wakeDrained() bool {
	b := t.w.Acquire()
	defer t.w.Release(b)
	queued := len(b) + t.Pending()
	drained := t.appended - min(t.appended, uint64(queued))
	t.waiting = slices.DeleteFunc(t.waiting, func(r *hathoraRoom) bool {
		if queued <= t.cfg.TunnelMark/2 && r.estimateQueued(drained) <= t.cfg.RoomMark/2 {
			r.wake()
		}
		return r.wait == nil
	})
	return len(t.waiting) > 0
}

// RTT returns the kernel's estimate of the TCP connection's round-trip time, or 0 if there is none.
func (t *hathoraTunnel) RTT() time.Duration {
	if info, ok := t.tcpInfo(); ok {
		return info.RTT
	}
	return 0
}

// Downlink returns the sender of a room's frames to the Hathora backend, and creates one if the room has none for this epoch. The Hathora
// protocol has no epochs, so the Downlink of an older epoch can still send.
func (t *hathoraTunnel) Downlink(room wire.RoomID, epoch wire.Epoch) Downlink {
	b := t.w.Acquire()
	defer t.w.Release(b)
	if r := t.rooms[room]; r != nil && r.epoch == epoch {
		return r
	}
	r := &hathoraRoom{t: t, id: room, epoch: epoch}
	t.rooms[room] = r
	return r
}

// hathoraRoom implements [Downlink] on a Hathora tunnel. It sends one room's frames, and tracks the room's share of the tunnel's queued
// bytes, so that it can make the room's senders wait.
type hathoraRoom struct {
	t     *hathoraTunnel
	id    wire.RoomID
	epoch wire.Epoch

	// Guarded by the lock of t.w.
	total       uint64                          // total bytes sent for this room
	checkpoints [maxCheckpoints]queueCheckpoint // a ring of the latest ones
	next        int                             // next index to overwrite in checkpoints
	wait        chan struct{}                   // closed when blocked senders may retry; nil if there are none
}

// queueCheckpoint maps a position in the tunnel's output (offset) to the number of bytes that a room had sent before that
// position (total). A room records one about every checkpointInterval bytes, for use by estimateQueued. Offsets start at 1,
// so 0 marks an unused checkpoint.
type queueCheckpoint struct{ offset, total uint64 }

const (
	maxCheckpoints     = 8
	checkpointInterval = 64 << 10
	// hathoraOverhead is an upper bound for the size of a Hathora frame in bytes, excluding the user ID and payload.
	hathoraOverhead = 24
)

// sendFrame appends a frame to the batch and adds it to the room's sent bytes, with a checkpoint if one is due, from which the room's
// queued bytes are estimated. It drops a frame that is too large. n is the combined size of the user ID and the payload.
func (r *hathoraRoom) sendFrame(n int, frame func([]byte) []byte) {
	if n+hathoraOverhead > hathora.MaxFrame {
		r.t.cfg.Counters.total().DroppedTooBig.Add(1)
		return
	}

	b := r.t.w.Acquire()
	if last := r.checkpoints[(r.next+maxCheckpoints-1)%maxCheckpoints]; r.total-last.total >= checkpointInterval || last.offset == 0 {
		r.checkpoints[r.next] = queueCheckpoint{offset: r.t.appended + 1, total: r.total}
		r.next = (r.next + 1) % maxCheckpoints
	}

	before := r.t.appended
	b = r.t.appendFrame(memory.Grow(b, n+hathoraOverhead), frame)
	r.total += r.t.appended - before
	r.t.w.Release(b)
}

// estimateQueued estimates how many of the tunnel's queued bytes belong to the room. drained is the number of bytes that the tunnel
// has written so far. The caller holds the write lock.
func (r *hathoraRoom) estimateQueued(drained uint64) int {
	base := uint64(0)
	for _, m := range r.checkpoints {
		if m.offset != 0 && m.offset <= drained+1 {
			base = max(base, m.total)
		}
	}
	if base == 0 && r.checkpoints[r.next].offset != 0 {
		base = r.checkpoints[r.next].total // fall back to the oldest checkpoint
	}
	return int(r.total - base)
}

func (r *hathoraRoom) New(by wire.Creator, data []byte) {
	r.sendFrame(len(by.User)+len(data), func(b []byte) []byte {
		return hathora.AppendNewState(b, r.id, by.User, data)
	})
}

func (r *hathoraRoom) Open(s *Session) {
	r.sendFrame(len(s.User), func(b []byte) []byte { return hathora.AppendSubscribe(b, r.id, s.User) })
}

func (r *hathoraRoom) Data(s *Session, _ uint64, payload []byte, unreliable bool) {
	drops := unreliable && (r.t.Pending() > r.t.cfg.RoomMark || r.t.wouldBeStale(len(payload)))
	if drops {
		r.t.cfg.Counters.total().DroppedUnreliable.Add(1)
		return
	}
	r.sendFrame(len(s.User)+len(payload), func(b []byte) []byte {
		return hathora.AppendMessage(b, r.id, s.User, payload)
	})
}

func (r *hathoraRoom) Close(s *Session, _ uint64, _ wire.Code) {
	r.sendFrame(len(s.User), func(b []byte) []byte { return hathora.AppendUnsubscribe(b, r.id, s.User) })
}

// CheckSpace returns nil if the room may send n more bytes, or the tunnel has ended. If the tunnel's queued bytes would exceed TunnelMark,
// or the room's reach RoomMark, it returns a channel instead, which is closed when the sender should try again.
func (r *hathoraRoom) CheckSpace(n int) <-chan struct{} {
	t := r.t
	if t.Pending()+n <= t.cfg.RoomMark || t.closed.Load() {
		return nil
	}

	b := t.w.Acquire()
	defer t.w.Release(b)
	queued := len(b) + t.Pending()
	drained := t.appended - min(t.appended, uint64(queued))
	if t.closed.Load() || queued <= limitFor(n, t.cfg.TunnelMark) && r.estimateQueued(drained) < t.cfg.RoomMark {
		return nil
	}

	if r.wait == nil {
		r.wait = make(chan struct{})
		t.waiting = append(t.waiting, r)
		t.flushWhenWritable()
	}
	return r.wait
}

// wake unblocks the room's senders. The caller holds the write lock.
func (r *hathoraRoom) wake() {
	close(r.wait)
	r.wait = nil
}

func (r *hathoraRoom) Ack(*Session, uint64) {}

func (r *hathoraRoom) Repeat(*Session, uint64) {}

func (r *hathoraRoom) RoundTrip(*Session, uint32) {}

func (r *hathoraRoom) AckNow(*Session, uint64) {}

func (r *hathoraRoom) SaveRoom() {}

func (r *hathoraRoom) Handled(Handled) {}

func (r *hathoraRoom) Released() {}

func (r *hathoraRoom) NotOwner() {}

// End removes the room from the Hathora tunnel, unless another epoch has replaced it. Its frames are already buffered and are still sent.
func (r *hathoraRoom) End() {
	b := r.t.w.Acquire()
	if r.t.rooms[r.id] == r {
		delete(r.t.rooms, r.id)
	}
	r.t.w.Release(b)
}
