package sdk

import (
	"maps"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/backoff"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file has the retry rule for the handlers Alarm, Post and PostFailed, which run again after a failure. Only the process in which
// a handler has failed remembers the pause, so a newly deployed backend tries at once. For Post, retryTime counts from when the post was
// made, and for the other two from their first failure. sdk/js/backend/room/retries.js is its twin.

const (
	// The pause before a failed handler runs again doubles between these limits.
	firstRetryPause, maxRetryPause = 2 * time.Second, 5 * time.Minute
	// retryTime is how long a failing handler is retried before its alarm or post is given up.
	retryTime = 24 * time.Hour
	// retryMemory is how long after the end of its pause a failure is forgotten.
	retryMemory = time.Hour
)

// retryKey identifies work whose handler may be retried: the room and the handler, and for posts also the other room and the post.
type retryKey struct {
	room    wire.RoomID
	handler wire.Handler
	peer    wire.RoomID     // the other end of a post
	post    wire.PostNumber // of a post that has arrived
}

// retry says since when a handler has failed in this process for one alarm or post, and when it may run again. It is zero without failures.
type retry struct {
	pause time.Duration // the length of the pause after the last failure
	since time.Time     // the time of the first failure
	due   time.Time     // the end of the pause
}

func (r retry) hasFailed() bool { return r.pause > 0 }
func (r retry) isDue() bool     { return !time.Now().Before(r.due) }

// retries remembers, for each alarm or post whose handler has failed on this backend, when the handler may run again. It is safe for
// concurrent use, and takes no other lock.
type retries struct {
	mu      sync.Mutex
	byKey   map[retryKey]retry // nil until the first failure
	sweptAt time.Time
}

func (rs *retries) find(key retryKey) retry {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return rs.byKey[key]
}

// fail records a failure of the work under key, starts a pause that doubles with each failure up to limit, and returns the updated retry.
func (rs *retries) fail(key retryKey, limit time.Duration) retry {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	now := time.Now()
	rs.sweep(now)

	r := rs.byKey[key]
	if !r.hasFailed() {
		r.since = now
	}
	r.pause = backoff.Next(r.pause, firstRetryPause, limit)
	r.due = now.Add(r.pause)
	rs.byKey[key] = r
	return r
}

func (rs *retries) forget(key retryKey) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	delete(rs.byKey, key)
}

// sweep deletes the entries whose pause has been over for retryMemory, because their work was given up or has moved to another backend. It
// does so at most once per retryMemory, and creates the map if that is nil.
func (rs *retries) sweep(now time.Time) {
	if rs.byKey == nil {
		rs.byKey = make(map[retryKey]retry)
	}
	if now.Sub(rs.sweptAt) > retryMemory {
		rs.sweptAt = now
		maps.DeleteFunc(rs.byKey, func(_ retryKey, r retry) bool { return now.Sub(r.due) > retryMemory })
	}
}
