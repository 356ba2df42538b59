package store

import (
	"cmp"
	"context"
	"database/sql"
	"sync"
	"sync/atomic"
	"time"
)

const maxGatherTime = 3 * time.Millisecond

// statementQueue limits how many statements run on a connection pool at once, and lets the others wait in order. A *sql.DB with a limit
// serves its waiters in random order, so on a slow database some rooms would starve. One without a limit would open a connection for each
// room that commits, until the server refuses them. The pool's own limit is left alone, because the program may use it for other work.
type statementQueue struct {
	running     chan struct{}
	succeededAt atomic.Pointer[time.Time]
	lastTook    atomic.Int64 // the duration of the last statement that has succeeded
}

// queueKey identifies the statementQueue of a pool. It includes the pool's size, because a program may change that limit.
type queueKey struct {
	db   *sql.DB
	size int
}

var statementQueues sync.Map

func queueOf(db *sql.DB) *statementQueue {
	size := cmp.Or(db.Stats().MaxOpenConnections, defaultStatements)
	queue, ok := statementQueues.Load(queueKey{db, size})
	if !ok {
		queue, _ = statementQueues.LoadOrStore(queueKey{db, size}, &statementQueue{running: make(chan struct{}, size)})
	}
	return queue.(*statementQueue)
}

// enter blocks until the connection pool has a free slot for the caller's statement, and takes it. It fails when ctx ends. If ctx has no
// deadline, it also fails once no statement has succeeded during the last defaultDeadline of its wait.
func (q *statementQueue) enter(ctx context.Context) error {
	select {
	case q.running <- struct{}{}:
		return nil
	default:
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if _, ok := ctx.Deadline(); !ok {
		go func() { // a select that woke up for a timer would lose its place in the channel's queue
			q.awaitStandstill(ctx)
			cancel(context.DeadlineExceeded)
		}()
	}

	select {
	case q.running <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// awaitStandstill blocks until no statement has succeeded during the last defaultDeadline of its wait, or until ctx ends.
func (q *statementQueue) awaitStandstill(ctx context.Context) {
	for left := defaultDeadline; left > 0; {
		select {
		case <-time.After(left):
		case <-ctx.Done():
			return
		}
		last := q.succeededAt.Load()
		if last == nil {
			return
		}
		left = defaultDeadline - time.Since(*last)
	}
}

// gatherTime returns how long a batch waits for calls that other goroutines make at the same moment. They would otherwise need another
// connection, which is slow to open if the database is far away. The wait is a hundredth of the last successful statement's duration, at
// most maxGatherTime, in whole milliseconds. For a near database, that rounds down to none.
func (q *statementQueue) gatherTime() time.Duration {
	return min(time.Duration(q.lastTook.Load())/100, maxGatherTime).Truncate(time.Millisecond)
}

func (q *statementQueue) leave(enteredAt time.Time, succeeded bool) {
	if succeeded {
		q.lastTook.Store(int64(time.Since(enteredAt)))
		q.succeededAt.Store(new(time.Now()))
	}
	<-q.running
}
