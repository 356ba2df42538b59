package tunnel

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file has both ends of wire.FeatureFinish.

const (
	// DefaultFinishTime applies to a backend that has stated no time.
	DefaultFinishTime = 20 * time.Second
	// MaxFinishTime is the longest time for which a node waits for requests.
	MaxFinishTime = time.Hour
)

func (t *native) handleFinish(f *wire.Frame, sink StopSink) {
	switch f.Index {
	case wire.FinishTime:
		sink.SetFinishTime(min(time.Duration(f.Size)*time.Millisecond, MaxFinishTime))
	case wire.FinishAsk:
		sink.PrepareStop(t.sendFinishDone)
	case wire.FinishPause:
		sink.PauseRequests(t.answerPause)
	}
}

func (t *native) sendFinishDone() {
	t.sendControl(&wire.Frame{Type: wire.Finish, Index: wire.FinishDone})
	t.Flush()
}

// SetFinishTime tells the node how long requests may take before a move or a stop. It does nothing if the node is too old.
func (a *Attachment) SetFinishTime(d time.Duration) {
	if a.features&wire.FeatureFinish != 0 {
		a.sendControl(&wire.Frame{Type: wire.Finish, Index: wire.FinishTime, Size: uint32(d.Milliseconds())})
	}
}

// PrepareStop waits until the node has let the requests finish, or until ctx or the tunnel ends. It does nothing if the node is too old.
func (a *Attachment) PrepareStop(ctx context.Context) {
	if a.features&wire.FeatureFinish == 0 {
		return
	}
	a.queueHeartbeat() // its load keeps new rooms away
	a.sendControl(&wire.Frame{Type: wire.Finish, Index: wire.FinishAsk})
	a.Flush()
	_ = a.c.poll(ctx, probePoll/5, a.finished.Load) // the backend stops in any case
}
