package commit

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"sync"
	"sync/atomic"
)

// probeSizes are the sizes of the files that a write probe creates. On a full disk, PostgreSQL still fits tiny rows into its pages. It
// keeps a value of the first size in the table, and one of the second in TOAST, and either can run out of space before the other.
// sdk/js/backend/commit/probe.js has the same sizes.
var probeSizes = []int{1800, 32 << 10}

// writeProbe holds the state of StoreMonitor.ProbeWrites.
type writeProbe struct {
	slots     [2]probeSlot // the second lets a retry pass a call that hangs on a dead connection
	isFailing atomic.Bool
}

// probeSlot runs one probe at a time.
type probeSlot struct {
	running sync.Mutex
	file    string // guarded by running; probes share a name until one has deleted it, so that a failing store does not fill up
}

// ProbeWrites reports whether the store accepts files like those of rooms. Its calls count as a room's, so a failure starts a check but
// does not change the health. It returns false immediately while two other probes are running.
func (m *StoreMonitor) ProbeWrites(ctx context.Context) bool {
	for i := range m.probe.slots {
		slot := &m.probe.slots[i]
		if !slot.running.TryLock() {
			continue
		}
		err := slot.write(ctx, m)
		slot.running.Unlock()

		wasFailing := m.probe.isFailing.Swap(err != nil)
		if err != nil && !wasFailing && ctx.Err() == nil {
			m.health.log.Warn("the store failed a write that the node has requested", "err", err)
		}
		return err == nil
	}
	return false
}

func (p *probeSlot) write(ctx context.Context, m *StoreMonitor) error {
	if err := m.confirmID(ctx, 0); err != nil {
		return err
	}
	for _, size := range probeSizes {
		data := make([]byte, size)
		rand.Read(data) // incompressible
		p.file = cmp.Or(p.file, "check-"+rand.Text())
		if err := m.Create(ctx, storeFolder, p.file, data); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		if err := m.Delete(ctx, storeFolder, p.file); err != nil {
			return err
		}
		p.file = ""
	}
	return nil
}
