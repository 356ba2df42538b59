package sdk

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/protocol/lease"
	"github.com/trunkline-edge/trunkline/sdk/internal/commit"
)

// recordingRoom is a worker's room and its commits. Each event is a message of one session, whose payload says how long it takes.
type recordingRoom struct {
	commit.NoStore
	worker  worker
	session Session
	calls   []string
}

func (r *recordingRoom) Uncommitted() bool { return true }
func (r *recordingRoom) isNew() bool       { return false }
func (r *recordingRoom) Advance()          { r.calls = append(r.calls, "advance") }

func (r *recordingRoom) After(func(bool)) {
	r.calls = append(r.calls, fmt.Sprint("ack ", r.worker.pendingAcks[0].seq))
}

func (r *recordingRoom) dispatch(e *event, payload []byte) {
	r.calls = append(r.calls, fmt.Sprint("handle ", e.seq))
	took, _ := time.ParseDuration(string(payload)) // 0 without a payload
	time.Sleep(took)
	r.session.lastHandled = e.seq
	r.worker.oweAck(&r.session)
}

func TestEventsShareTheirAcknowledgementAndCommitUnlessTheyAreSlow(t *testing.T) {
	for first, want := range map[time.Duration]string{
		0:                  "handle 1, handle 2, ack 2, advance",
		flushAfter + 1:     "handle 1, ack 1, handle 2, ack 2, advance",
		maxCommitDelay + 1: "handle 1, ack 1, advance, handle 2, ack 2, advance",
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &recordingRoom{}
			env := &roomEnv{b: &Backend{}, commits: r, trace: &roomTrace{}}
			env.b.lease.Extend(lease.Now(), time.Hour)
			r.worker = worker{roomEnv: env, room: r}
			r.worker.inbox.add(event{kind: evData, session: &r.session, seq: 1}, []byte(first.String()))
			r.worker.inbox.add(event{kind: evData, session: &r.session, seq: 2}, nil)
			r.worker.drainInbox()
			if got := strings.Join(r.calls, ", "); got != want {
				t.Errorf("with a first handler of %v: got %q, want %q", first, got, want)
			}
		})
	}
}
