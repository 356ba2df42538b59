package agent

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/time/rate"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

const (
	// The agent checks a process's busy file ten times per ProcessConfig.Idle. These constants bound the time between two checks.
	minBusyPoll = 5 * time.Millisecond
	maxBusyPoll = 250 * time.Millisecond
	// busyNoticeInterval is the least time between two log lines about one busy process.
	busyNoticeInterval = 10 * time.Minute
)

// processFiles are the two files that the agent shares with a room's process: the body of the room's create, and the busy file.
type processFiles struct {
	dir  string // contains both files. It is private, so that no other user can replace a file that the process has deleted
	data string // the path of the file with the body of the room's create
	busy *busyFile
}

// newProcessFiles creates a private temporary directory with a file that holds data, and an empty busy file. After a success, the caller
// removes that directory.
func newProcessFiles(data []byte) (processFiles, error) {
	dir, err := os.MkdirTemp("", "trunkline-room-")
	if err != nil {
		return processFiles{}, err
	}

	f := processFiles{dir: dir, data: filepath.Join(dir, "data")}
	f.busy, err = newBusyFile(filepath.Join(dir, "busy"))
	err = errors.Join(err, os.WriteFile(f.data, data, 0o600))
	if err != nil {
		_ = os.RemoveAll(dir)
	}
	return f, err
}

// busyFile is the file that a room's process touches to say that it is busy, so that the agent does not stop it as idle.
type busyFile struct {
	path   string
	seen   os.FileInfo    // at the last touch, or at its creation; only for watch
	notice rate.Sometimes // limits the log lines
}

// newBusyFile creates an empty busy file, and keeps its state so that later touches can be detected. Some functions that set a file's
// times need the file to exist.
func newBusyFile(path string) (*busyFile, error) {
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		return nil, err
	}
	seen, err := os.Stat(path)
	return &busyFile{path: path, seen: seen, notice: rate.Sometimes{Interval: busyNoticeInterval}}, err
}

// watch polls the busy file until ctx ends, and calls onTouch whenever it has been touched. The interval is a tenth of idle, but between
// minBusyPoll and maxBusyPoll.
func (f *busyFile) watch(ctx context.Context, idle time.Duration, onTouch func()) {
	for chans.Sleep(ctx, min(max(idle/10, minBusyPoll), maxBusyPoll)) {
		if f.wasTouched() {
			onTouch()
		}
	}
}

// wasTouched reports whether the file has been modified or replaced since the last call, and returns false while it is missing. Only the
// change counts, and not the time itself, so neither a time in the future nor a step of the clock keeps a process for longer.
func (f *busyFile) wasTouched() bool {
	now, err := os.Stat(f.path)
	if err != nil {
		return false
	}
	before := f.seen
	f.seen = now
	return !now.ModTime().Equal(before.ModTime()) || !os.SameFile(now, before)
}
