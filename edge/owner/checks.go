package owner

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// checkTTL is how long a node keeps a rollout's question to a backend, and its answer, if nobody fetches that answer.
const checkTTL = 15 * time.Minute

var errNoTunnel = errors.New("the backend has no tunnel; check 'trunkline backends' and retry")

// A CheckQuestion asks a backend to check its rooms for an operator's rollout. Callers with an equal question wait for the same answer.
type CheckQuestion struct {
	Check wire.Check
	Room  wire.RoomID
	After uint64 // for wire.CheckFailures
	ID    uint64 // chosen by the operator, so that a new question does not get the answer to an earlier one
}

// A CheckAnswer has the outcome and the details with which a backend has answered a rollout's request to check its rooms.
type CheckAnswer struct {
	Outcome wire.CheckOutcome
	Body    []byte
	// Unsupported is set instead if the backend was not asked, because it saves no rooms, and so has no dry runs.
	Unsupported bool
}

// Abilities says what a backend can do in a rollout: whether its rooms move with their state, and whether it answers checks.
type Abilities struct {
	Saves   bool // its rooms move with their state
	Checks  bool // it answers a CheckQuestion
	DryRuns bool // equals Checks; nodes of 0.8.0 read it
}

// checkRelay passes checks to one tunnel's backend, and keeps the answers until they are fetched, because a check takes as long as a
// room's load. It is safe for concurrent use.
type checkRelay struct {
	conn *backendConn // constant

	mu         sync.Mutex
	lastNumber uint64                       // guarded by mu, like the maps
	open       map[CheckQuestion]*openCheck // until the answer is fetched
	unanswered map[uint64]*openCheck        // keyed by openCheck.number
}

type openCheck struct {
	number   uint64
	expiry   *time.Timer
	answered chan struct{}
	answer   CheckAnswer // set before answered is closed
}

func newCheckRelay(conn *backendConn) *checkRelay {
	return &checkRelay{conn: conn, open: map[CheckQuestion]*openCheck{}, unanswered: map[uint64]*openCheck{}}
}

// Abilities returns whether a backend's rooms move with their state, and whether it answers a rollout's checks. It tests the latter with a
// ping, but only if the rooms do move. It fails if the backend has no tunnel to this node, or does not answer the heartbeat that follows
// the ping.
func (o *Owner) Abilities(ctx context.Context, id wire.BackendID) (Abilities, error) {
	t := o.Tunnel(id)
	if t == nil {
		return Abilities{}, errNoTunnel
	}
	can := Abilities{Saves: tunnel.SavesRooms(t.Conn)}
	if !can.Saves {
		return can, nil
	}

	q := CheckQuestion{Check: wire.CheckPing, ID: rand.Uint64()} // a caller that gives up must not discard another's ping
	ping := t.checks.ask(q)
	defer t.checks.forget(q, ping)
	if err := t.Conn.Probe(ctx); err != nil {
		return Abilities{}, errors.New("the backend does not respond; see its log")
	}
	can.Checks = chans.IsClosed(ping.answered) && len(ping.answer.Body) > 0 && ping.answer.Body[0]&wire.PingDryRuns != 0
	can.DryRuns = can.Checks
	return can, nil
}

// Check sends a rollout's question to a backend of this node, unless the same question is already open, and waits for the answer. It fails
// if the backend is not native, has no tunnel or loses it. If ctx ends first, it returns nil without an error, and the question stays open.
func (o *Owner) Check(ctx context.Context, id wire.BackendID, q CheckQuestion) (*CheckAnswer, error) {
	t := o.Tunnel(id)
	if t == nil {
		return nil, errNoTunnel
	}
	if q.Check >= wire.CheckDryRun && q.Check <= wire.CheckDryRunOfRunning && !tunnel.SavesRooms(t.Conn) {
		return &CheckAnswer{Unsupported: true}, nil
	}
	if !t.isNative() {
		return nil, errors.New("the backend has a Hathora SDK, which runs no checks; upgrade it to a Trunkline SDK")
	}

	check := t.checks.ask(q)
	t.Conn.Flush()
	select {
	case <-check.answered:
		t.checks.forget(q, check)
		return &check.answer, nil
	case <-t.ended:
		return nil, errNoTunnel
	case <-ctx.Done():
		return nil, nil
	}
}

func (r *checkRelay) ask(q CheckQuestion) *openCheck {
	r.mu.Lock()
	defer r.mu.Unlock()
	if check := r.open[q]; check != nil {
		return check
	}

	r.lastNumber++
	check := &openCheck{number: r.lastNumber, answered: make(chan struct{})}
	check.expiry = time.AfterFunc(checkTTL, func() { r.forget(q, check) })
	r.open[q] = check
	r.unanswered[check.number] = check
	r.conn.Conn.SendNotice(tunnel.AskCheck{Room: q.Room, Number: check.number, Check: q.Check, After: q.After})
	return check
}

func (r *checkRelay) answered(n tunnel.Checked) {
	r.mu.Lock()
	defer r.mu.Unlock()
	check := r.unanswered[n.Number]
	if check == nil {
		return
	}
	delete(r.unanswered, n.Number)
	check.answer = CheckAnswer{Outcome: n.Outcome, Body: n.Body}
	close(check.answered)
}

func (r *checkRelay) forget(q CheckQuestion, check *openCheck) {
	r.mu.Lock()
	defer r.mu.Unlock()
	check.expiry.Stop()
	delete(r.unanswered, check.number)
	if r.open[q] == check {
		delete(r.open, q)
	}
}
