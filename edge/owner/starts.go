package owner

import (
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// maxNoteBytes limits the notes of one tunnel's moving rooms. Each counts for noteOverhead more, which limits their number.
	maxNoteBytes = 2 * wire.MaxNote
	noteOverhead = 16 << 10
)

// startReports reads what one tunnel's agent says about the starts of its rooms. Only the tunnel's reader may call traced.
type startReports struct {
	// These fields are constant.
	tunnel *Tunnel
	mover  unstartedMover

	isProven  atomic.Bool  // the backend has started a room, and has since failed none that started elsewhere
	noteBytes atomic.Int64 // what the notes of its moving rooms count for

	// An agent sends one note at a time.
	note     []byte // what has arrived so far, or nil
	noteRoom wire.RoomID
}

func (r *startReports) traced(f tunnel.Trace) {
	t := r.tunnel
	if !tunnel.SupportsProcesses(t.Conn) {
		return
	}
	switch f.Kind {
	case wire.TraceNote:
		r.note = tunnel.AppendNote(r.note, f)
		r.noteRoom = f.Room
	case wire.TraceUnstarted:
		r.askForMove(f)
	case wire.TraceStarted:
		r.isProven.Store(true)
		if t.isAssigned(f.Room, f.Epoch) {
			r.mover.prove(t.key(f.Room), wire.DecodeBackends([]byte(f.User)), millisecondsOf(f))
		}
	}
}

func (r *startReports) askForMove(f tunnel.Trace) {
	t := r.tunnel
	q := unstartedRoom{
		tunnel: t, assignment: assignment{t.key(f.Room), f.Epoch}, tried: wire.DecodeBackends([]byte(f.User)), waited: millisecondsOf(f),
	}
	if r.noteRoom == f.Room && r.noteBytes.Load() < maxNoteBytes {
		q.note = r.note
	}
	r.note = nil
	r.noteBytes.Add(int64(len(q.note) + noteOverhead))
	r.mover.ask(q)
}

// endMove follows each call of unstartedMover.ask.
func (r *startReports) endMove(note []byte) { r.noteBytes.Add(-int64(len(note) + noteOverhead)) }

// millisecondsOf returns the time in a frame's index, up to a day.
func millisecondsOf(f tunnel.Trace) time.Duration {
	return time.Duration(min(f.Index, uint64(24*time.Hour/time.Millisecond))) * time.Millisecond
}
