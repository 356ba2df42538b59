package agent

import (
	"context"
	"slices"
	"sync"

	"github.com/gobwas/ws"
	"golang.org/x/sync/semaphore"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// These limit the bytes of the messages that wait to be written to the server, for one session and for all sessions together. Each message
// counts with a fixed overhead.
const (
	maxQueuedPerSession = 1 << 20 // an empty queue also accepts one larger message
	maxQueuedTotal      = 256 << 20
	messageOverhead     = 64 // added to each message's size, so that empty messages also fill a queue
)

type message struct {
	op   ws.OpCode
	data []byte
}

func (m message) totalCost() int64   { return int64(len(m.data) + messageOverhead) }
func (m message) sessionCost() int64 { return min(m.totalCost(), maxQueuedPerSession) }

// queue keeps a session's messages until they are written to the server, within a budget of bytes for the session and one for the whole
// agent. It has one producer, and the relay takes the messages out.
type queue struct {
	sessionBudget, totalBudget *semaphore.Weighted // each queued message has its cost in both
	pushed                     chan struct{}       // wakes the relay

	mu       sync.Mutex
	messages []message // oldest first; guarded by mu
}

func newQueue(totalBudget *semaphore.Weighted) *queue {
	return &queue{sessionBudget: semaphore.NewWeighted(maxQueuedPerSession), totalBudget: totalBudget, pushed: make(chan struct{}, 1)}
}

// push waits for space in the session's budget and in the agent's, appends a copy of m to the queue, and wakes the relay. It fails only
// if ctx ends.
func (q *queue) push(ctx context.Context, m message) error {
	if err := q.sessionBudget.Acquire(ctx, m.sessionCost()); err != nil {
		return err
	}
	if err := q.totalBudget.Acquire(ctx, m.totalCost()); err != nil {
		q.sessionBudget.Release(m.sessionCost())
		return err
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	if err := ctx.Err(); err != nil { // the relay may have called discard already
		q.release(m)
		return err
	}

	q.messages = append(q.messages, message{m.op, slices.Clone(m.data)})
	chans.Wake(q.pushed)
	return nil
}

func (q *queue) peek() (m message, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.messages) == 0 {
		return m, false
	}
	return q.messages[0], true
}

func (q *queue) pop() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.release(q.messages[0])
	q.messages[0] = message{}
	q.messages = q.messages[1:]
}

// waitEmpty waits until all queued messages are written or discarded, and returns true. It returns false if some remain when ctx ends.
func (q *queue) waitEmpty(ctx context.Context) bool {
	if err := q.sessionBudget.Acquire(ctx, maxQueuedPerSession); err != nil {
		_, pending := q.peek()
		return !pending
	}
	q.sessionBudget.Release(maxQueuedPerSession)
	return true
}

// discard drops all queued messages, and returns their bytes to the budgets. The caller must first cancel the producer's context.
func (q *queue) discard() {
	for _, ok := q.peek(); ok; _, ok = q.peek() {
		q.pop()
	}
}

func (q *queue) release(m message) {
	q.sessionBudget.Release(m.sessionCost())
	q.totalBudget.Release(m.totalCost())
}
