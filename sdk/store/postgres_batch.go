package store

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"
)

// These constants limit the calls and bytes that share one SQL statement, and say how a refused batch is split.
// sdk/js/backend/store/postgres-batches.js has the same rules.
const (
	maxBatchCalls = 100
	maxBatchBytes = 1 << 20
	// maxSharedFile is the size above which a new file gets a statement of its own, so that small rooms do not wait for its upload.
	maxSharedFile = 128 << 10
	// batchParts is the maximum number of smaller batches into which a batch of calls is split for a retry, after the server has refused it.
	batchParts = 10
)

// A batch is a group of calls that share a statement. It takes further calls while it waits for its turn at the pool, so the number of
// statements does not grow with the number of rooms. Its goroutine ends when all callers have an answer or have given up.
type batch struct {
	key    batchKey
	cancel context.CancelFunc // ends the statement

	// These fields hold the batch's calls, the total size of their data, and how many callers still wait. They are guarded by batchesMu.
	members []member
	bytes   int
	waiting int // the members whose callers have not returned
}

type batchKey struct {
	bucket Postgres
	writes bool
}

type member struct {
	call
	ctx    context.Context
	answer chan answer // has space for the answer
}

var (
	batchesMu   sync.Mutex
	openBatches = map[batchKey]*batch{} // the batches that still take calls
)

// run validates and executes one Create, Read, List or Delete on the database, and returns its results. The call shares a statement with
// others, unless its new file is large or its deadline is later than the default. A read whose file turns out too large is repeated alone.
func (p Postgres) run(ctx context.Context, c call) ([][]byte, error) {
	if err := p.validate(); err != nil {
		return nil, err
	}
	if !utf8.ValidString(c.folder) || !utf8.ValidString(c.name) { // JSON would turn it into another name
		return nil, errors.New("invalid name of a file or folder; use ASCII letters, digits and hyphens")
	}

	deadline, hasDeadline := ctx.Deadline()
	outlastsBatch := hasDeadline && time.Until(deadline) > defaultDeadline
	if len(c.data) <= maxSharedFile && !outlastsBatch {
		if shared := p.runInBatch(ctx, c); !shared.tooLarge {
			return shared.values, shared.err
		}
	}

	var answers []answer
	err := p.inTurn(ctx, func() (err error) {
		answers, err = p.execute(ctx, []call{c})
		return err
	})
	if err != nil {
		return nil, err
	}
	return answers[0].values, nil
}

func (p Postgres) runInBatch(ctx context.Context, c call) answer {
	c.data = bytes.Clone(c.data) // the batch may outlive this call
	m := member{c, ctx, make(chan answer, 1)}
	b := join(batchKey{p, c.writes()}, m)
	defer b.leave()
	select {
	case a := <-m.answer:
		return a
	case <-ctx.Done():
		return answer{err: ctx.Err()}
	}
}

// join adds a call to the batch that is waiting for a database connection, and returns that batch. If there is none, or it cannot take
// the call, join starts a new batch and the goroutine that sends it.
func join(key batchKey, m member) *batch {
	batchesMu.Lock()
	defer batchesMu.Unlock()
	b := openBatches[key]
	if b == nil || !b.accepts(m.call) {
		ctx, cancel := context.WithCancel(context.WithoutCancel(m.ctx))
		b = &batch{key: key, cancel: cancel}
		openBatches[key] = b
		go key.bucket.send(ctx, b.take)
	}
	b.members = append(b.members, m)
	b.bytes += len(m.data)
	b.waiting++
	return b
}

func (b *batch) accepts(c call) bool {
	if len(b.members) == maxBatchCalls || b.bytes+len(c.data) > maxBatchBytes {
		return false
	}
	return !c.writes() || !slices.ContainsFunc(b.members, func(m member) bool { return m.folder == c.folder && m.name == c.name })
}

// take stops the batch from accepting further calls, and returns the calls that it has.
func (b *batch) take() []member {
	batchesMu.Lock()
	defer batchesMu.Unlock()
	b.closeLocked()
	return b.members
}

func (b *batch) leave() {
	batchesMu.Lock()
	defer batchesMu.Unlock()
	b.waiting--
	if b.waiting == 0 {
		b.closeLocked()
		b.cancel()
	}
}

func (b *batch) closeLocked() {
	if openBatches[b.key] == b {
		delete(openBatches, b.key)
	}
}

// send waits for a database connection, runs the calls that take returns in one statement, and gives each caller its answer or the error.
// It leaves out calls whose context has ended. If a single call may have made the statement fail, it retries the calls in smaller,
// concurrent batches.
func (p Postgres) send(ctx context.Context, take func() []member) {
	var members []member
	var answers []answer
	hadTurn := false
	err := p.inTurn(ctx, func() (err error) {
		hadTurn = true
		ctx, cancel := withDefaultDeadline(ctx)
		defer cancel()
		// Wait briefly for calls that are made at the same moment. They would otherwise need another connection, which may be slow to open.
		time.Sleep(queueOf(p.DB).gatherTime())

		var calls []call
		for _, m := range take() {
			if m.ctx.Err() == nil {
				members = append(members, m)
				calls = append(calls, m.call)
			}
		}
		if len(calls) == 0 {
			return context.Canceled
		}

		answers, err = p.execute(ctx, calls)
		return err
	})
	if !hadTurn {
		// The wait for a connection has failed, so take the calls now in order to give their callers the error.
		members = take()
	}

	switch {
	case err == nil:
		for i, m := range members {
			m.answer <- answers[i]
		}
	case len(members) > 1 && mayBeOneCallsFault(err):
		for part := range slices.Chunk(members, (len(members)+batchParts-1)/batchParts) {
			go p.send(ctx, func() []member { return part })
		}
	default:
		for _, m := range members {
			m.answer <- answer{err: err}
		}
	}
}

// mayBeOneCallsFault reports whether a working server has rolled a statement back, so that one of its calls may be the cause. The codes
// 08 and 57P do not count, because they mean that the connection has ended, and the statement may have taken effect.
func mayBeOneCallsFault(err error) bool {
	code := sqlState(err)
	connectionEnded := strings.HasPrefix(code, "08") || strings.HasPrefix(code, "57P")
	return code != "" && !connectionEnded && !errors.Is(err, errReadOnly)
}
