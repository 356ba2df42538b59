package commit

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"sync"
)

// probeSizes are the sizes of the files that a write probe creates. On a full disk, PostgreSQL still fits tiny rows into its pages. It
// keeps a value of the first size in the table, and one of the second in TOAST, and either can run out of space before the other.
// sdk/js/backend/commit/probe.js has the same sizes.
var probeSizes = []int{1800, 32 << 10}

// writeProbe holds the state of StoreMonitor.ProbeWrites.
type writeProbe struct {
	running sync.Mutex
	file    string // guarded by running; probes share a name until one has deleted it, so that a failing store does not fill up
}

// ProbeWrites reports whether the store accepts files like those of rooms. Its calls count as a room's, so a failure starts a check but
// does not change the health. It returns false immediately while another probe is running.
func (m *StoreMonitor) ProbeWrites(ctx context.Context) bool {
	p := &m.probe
	if !p.running.TryLock() {
		return false
	}
	defer p.running.Unlock()

	if m.confirmID(ctx, 0) != nil {
		return false
	}
	for _, size := range probeSizes {
		data := make([]byte, size)
		rand.Read(data) // incompressible
		p.file = cmp.Or(p.file, "check-"+rand.Text())
		if err := m.Create(ctx, storeFolder, p.file, data); err != nil && !errors.Is(err, fs.ErrExist) {
			return false
		}
		if m.Delete(ctx, storeFolder, p.file) != nil {
			return false
		}
		p.file = ""
	}
	return true
}
