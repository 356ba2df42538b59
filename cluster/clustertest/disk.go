package clustertest

import (
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
)

// Disk injects faults into a node's Raft log: slow, failing or hanging syncs, and a full disk. It counts the syncs and the refused files.
// Faults persist across restarts of the node.
type Disk struct {
	mu            sync.Mutex
	syncDelay     time.Duration
	syncErr       error
	full          bool
	stuck         chan struct{} // if non-nil, syncs block until this channel is closed
	syncs         int
	rejectedFiles int
}

// SetSyncDelay adds a delay to every sync.
func (d *Disk) SetSyncDelay(by time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.syncDelay = by
}

// FailSync sets the error that all syncs return. Writes still succeed.
func (d *Disk) FailSync(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.syncErr = err
}

// SetFull sets whether creating a file fails with ENOSPC.
func (d *Disk) SetFull(full bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.full = full
}

// RejectedFiles returns the number of file creations that failed with ENOSPC.
func (d *Disk) RejectedFiles() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.rejectedFiles
}

// Hang blocks all syncs until Heal is called.
func (d *Disk) Hang() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.stuck == nil {
		d.stuck = make(chan struct{})
	}
}

// Heal removes all faults, and releases the syncs that Hang has blocked.
func (d *Disk) Heal() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.syncDelay = 0
	d.syncErr = nil
	d.full = false
	if d.stuck != nil {
		close(d.stuck)
		d.stuck = nil
	}
}

// Syncs returns the number of syncs so far.
func (d *Disk) Syncs() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.syncs
}

// Open opens or creates a file of the Raft log, extends it to the smaller of size and 256 KiB, and wraps it so that its syncs have the
// disk's faults. On a full disk, it fails for a new file. See [cluster.Config.OpenFile].
func (d *Disk) Open(path string, size int64) (cluster.File, error) {
	if err := d.openError(path); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}

	size = min(size, 256<<10) // keep log files small, because scanning them is slow under the race detector
	st, err := f.Stat()
	if err == nil && st.Size() < size {
		err = f.Truncate(size)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return faultyFile{f, d}, nil
}

func (d *Disk) openError(path string) error {
	_, missing := os.Lstat(path)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.full && missing != nil {
		d.rejectedFiles++
		return &os.PathError{Op: "open", Path: path, Err: syscall.ENOSPC}
	}
	return nil
}

type faultyFile struct {
	*os.File
	disk *Disk
}

func (f faultyFile) Sync() error {
	f.disk.mu.Lock()
	err := f.disk.syncErr
	slow := f.disk.syncDelay
	stuck := f.disk.stuck
	f.disk.syncs++
	f.disk.mu.Unlock()
	if stuck != nil {
		<-stuck
	}
	time.Sleep(slow)
	return err // no real sync is needed, because the page cache survives a simulated crash
}
