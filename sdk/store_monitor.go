package sdk

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// sdk/js/backend/monitor.js has the same rules and times.
const (
	// checkInterval is the pause between two checks of the store, and the age at which a room's call counts as slow.
	checkInterval = time.Second
	// hangAfter is how long a check waits for a store that answers nobody.
	hangAfter = 5500 * time.Millisecond
	// maxCallTime limits a call that ignores its context while all checks pass. Otherwise the limit is storeTimeout.
	maxCallTime = time.Minute
)

var (
	errStoreHangs = errors.New("the store does not respond; check its mount or server")
	errStoreBusy  = errors.New("the store serves the rooms, but not the check")
)

// bucketError is a failure of the bucket, as opposed to one of a room's content.
type bucketError struct {
	error
	kind callKind // 0 unless a single call has failed
}

func (e bucketError) Unwrap() error { return e.error }

// storeMonitor is the store.Bucket of a backend's rooms, and derives the backend's health from it. Only its own checks can fail the
// store, because a room's call may fail for a reason of that room. A room's call that succeeds does count, in the store's favor.
//
// A check reads the store's ID. It also writes a file if a room's call has failed or is slow, or on the node's request, so a store that
// works is not charged for writes. A healthy backend without rooms makes no checks, so that its database can sleep.
type storeMonitor struct {
	watchedBucket // for the calls of rooms
	identity      storeIdentity
	health        storeHealth

	mustWrite  atomic.Bool   // a room's call has failed or is slow, and no room has written since
	due        chan struct{} // starts a check before its time
	requested  atomic.Bool   // the node wants a check, even without rooms
	idle       atomic.Bool   // the last check was left out
	hungChecks atomic.Int64  // calls of checks that have not returned

	retryWorkedAt atomic.Pointer[time.Time] // when a room has last committed after the bucket had rejected it; the rooms set it

	mu          sync.Mutex
	succeededAt [callKinds]time.Time // the last call of a room, for each kind
	waiting     *checkCall           // nil between the calls of checks

	checkFile string // owned by run; checks share a file until one has deleted it, so that a failing store does not fill up
}

// checkCall is a call of a check that waits for its result.
type checkCall struct {
	kind  callKind
	start time.Time
	// progressAt is when a room's call has last shown that the wait is not in vain. Such a call is of the same kind, or has begun
	// earlier, and so was ahead in the queue for a connection.
	progressAt time.Time
}

func newStoreMonitor(bucket store.Bucket, log *slog.Logger) *storeMonitor {
	m := &storeMonitor{due: make(chan struct{}, 1)}
	m.watchedBucket = watchedBucket{bucket, m.watchRoomCall}
	m.health.log, m.identity.log = log, log
	if lister, ok := bucket.(store.FolderLister); ok {
		m.identity.folders = watchedFolders{lister, m.watchRoomCall}
	}
	return m
}

// Health is Healthy for a nil monitor.
func (m *storeMonitor) Health() Health {
	if m == nil {
		return Healthy
	}
	return m.health.get()
}

// confirmID precedes the opening of a room, and fails if the bucket is no longer the store of the start.
func (m *storeMonitor) confirmID(ctx context.Context, room wire.RoomID) error {
	err := m.identity.confirm(ctx, m, wire.Held{Room: room})
	if err != nil {
		m.suspect()
	}
	return err
}

// confirmNewRoom precedes a room's first state. Below a mount that was lost during the load, that state would look like an intact room.
func (m *storeMonitor) confirmNewRoom(ctx context.Context, room wire.RoomID, epoch wire.Epoch) error {
	if err := m.confirmID(ctx, room); err != nil {
		return bucketError{error: err}
	}
	m.identity.remember(room, epoch)
	return nil
}

// run checks the store until ctx ends. rooms returns the number of the backend's rooms.
func (m *storeMonitor) run(ctx context.Context, rooms func() int) {
	for wrote := false; m.pause(ctx, wrote); {
		requested, suspected := m.requested.Swap(false), m.mustWrite.Swap(false)
		wrote = suspected || requested || m.Health() != Healthy
		needless := !wrote && rooms() == 0
		wasIdle := m.idle.Swap(needless)
		if needless {
			continue
		}
		m.health.setDoubt(wasIdle && requested)
		start := time.Now()
		switch err := m.check(ctx, wrote); {
		case ctx.Err() != nil || errors.Is(err, errStoreBusy):
		case err != nil:
			m.health.checkFailed(err, time.Since(start))
		default:
			m.health.checkPassed()
		}
		m.health.setDoubt(false)
	}
}

// requestCheck makes even a backend without rooms check its store.
func (m *storeMonitor) requestCheck() {
	m.requested.Store(true)
	chans.TrySend(m.due, struct{}{})
}

// pause ends early for the first check after a room's call has failed or is slow, and for the first one on request. It grows while
// checks hang, because each call to a hung mount keeps a thread.
func (m *storeMonitor) pause(ctx context.Context, wrote bool) bool {
	pause, due := checkInterval, m.due
	if m.Health() != Healthy {
		pause *= time.Duration(1 + m.hungChecks.Load()/8)
	}
	if wrote {
		due = nil
	}
	for end := time.After(pause); ; {
		select {
		case <-end:
			return true
		case <-due:
			if m.mustWrite.Load() || m.requested.Load() && m.idle.Load() {
				return true
			}
		case <-ctx.Done():
			return false
		}
	}
}

func (m *storeMonitor) suspect() {
	m.mustWrite.Store(true)
	chans.TrySend(m.due, struct{}{})
}

func (m *storeMonitor) check(ctx context.Context, writes bool) error {
	bucket := watchedBucket{m.bucket, m.watchCheckCall}
	if err := m.identity.confirm(ctx, bucket); err != nil || !writes {
		return err
	}
	if _, err := bucket.List(ctx, storeFolder); err != nil {
		return err
	}
	m.checkFile = cmp.Or(m.checkFile, "check-"+rand.Text())
	if err := bucket.Create(ctx, storeFolder, m.checkFile, []byte(m.checkFile)); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := bucket.Delete(ctx, storeFolder, m.checkFile); err != nil {
		return err
	}
	m.checkFile = ""
	return nil
}

// limitCall sets no deadline for PostgreSQL, whose bucket limits each statement, and can tell a long queue from a silent server.
func (m *storeMonitor) limitCall(ctx context.Context) (context.Context, context.CancelFunc) {
	switch m.bucket.(type) {
	case store.Postgres, *store.Postgres:
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, storeTimeout)
}

// watchCheckCall waits for as long as the rooms' calls make progress. It returns errStoreBusy if they disprove a failure.
func (m *storeMonitor) watchCheckCall(ctx context.Context, kind callKind, call func(context.Context) error) error {
	c := &checkCall{kind: kind, start: time.Now(), progressAt: time.Now()}
	m.setWaiting(c)
	defer m.setWaiting(nil)
	callCtx, cancel := m.limitCall(ctx)
	defer cancel()
	done := make(chan error, 1)
	m.hungChecks.Add(1)
	go func() { // a directory on a hung mount ignores ctx
		defer m.hungChecks.Add(-1)
		done <- call(callCtx)
	}()
	for left := hangAfter; left > 0; left = m.patience(c) {
		select {
		case err := <-done:
			return m.judge(c, err)
		case <-time.After(left):
		case <-ctx.Done():
			return bucketError{ctx.Err(), kind}
		}
		if time.Since(c.start) >= maxCallTime { // its connection may be dead, while the others work
			return bucketError{errStoreBusy, kind}
		}
	}
	return bucketError{errStoreHangs, kind}
}

func (m *storeMonitor) setWaiting(c *checkCall) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.waiting = c
}

func (m *storeMonitor) patience(c *checkCall) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return hangAfter - time.Since(c.progressAt)
}

// judge excuses the error of a check's call if a room has just done the same, or if the call was in a queue, which may time out.
func (m *storeMonitor) judge(c *checkCall, err error) error {
	if c.kind.isAnswer(err) {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.succeededAt[c.kind]) < checkInterval || c.progressAt.Sub(c.start) >= checkInterval {
		err = errStoreBusy
	}
	return bucketError{err, c.kind}
}

// watchRoomCall gives up a call that hangs. A store.Writer expects that such a call may still take effect.
func (m *storeMonitor) watchRoomCall(ctx context.Context, kind callKind, call func(context.Context) error) error {
	ctx, cancel := m.limitCall(ctx)
	defer cancel()
	start, failures := time.Now(), m.health.failures()
	done := make(chan error, 1)
	go func() { done <- call(ctx) }()
	for tick := time.Tick(checkInterval); ; {
		select {
		case err := <-done:
			return m.recordRoomCall(kind, start, err)
		case <-tick:
		}
		m.suspect()
		if age := time.Since(start); age >= maxCallTime || age >= storeTimeout && m.health.failures() > failures {
			return bucketError{errStoreHangs, kind}
		}
	}
}

func (m *storeMonitor) recordRoomCall(kind callKind, start time.Time, err error) error {
	if kind == callList && errors.Is(err, fs.ErrNotExist) { // the whole directory is gone, so waiting is of no use to a room
		return err
	}
	if !kind.isAnswer(err) {
		m.suspect()
		return bucketError{err, kind}
	}
	if kind == callCreate {
		m.mustWrite.Store(false)
	}
	m.health.callSucceeded(kind)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.succeededAt[kind] = time.Now()
	if c := m.waiting; c != nil && (c.kind == kind || !start.After(c.start)) {
		c.progressAt = time.Now()
	}
	return err
}
