//go:build e2e

package cluster

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"
)

// soakLedger tracks which messages the backends have handled during a soak. To save memory, it discards a client's records
// after checking them.
type soakLedger struct {
	mu             sync.Mutex
	roomNumbers    map[string]uint32   // maps each soakRoom ID to a nonzero number
	handled        map[string][]uint32 // handled[client][n-1] identifies the soakRoom that first handled message n, or is 0
	finished       []event             // "done" events of clients that have not been checked yet
	backendStats   map[string]event    // latest room and session counts, keyed by backend name
	attached       map[string]bool     // keyed by backend name
	finishedGroups int                 // number of soakClients processes that have finished
	violations     []string
	reported       int // number of violations already reported to the test

	clients, messages, repeated, lostInMoves, gaps int
}

func newSoakLedger() *soakLedger {
	return &soakLedger{roomNumbers: map[string]uint32{}, handled: map[string][]uint32{}, backendStats: map[string]event{}, attached: map[string]bool{}}
}

func (l *soakLedger) record(e event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	backend, _, _ := strings.Cut(e.Backend, "/")
	switch e.Op {
	case "handled":
		l.recordHandled(e)
	case "done":
		l.finished = append(l.finished, e)
	case "left":
		l.finishedGroups++
	case "attached":
		l.attached[backend] = true
	case "holds":
		l.backendStats[backend] = e
	default:
		l.violations = append(l.violations, fmt.Sprintf("%s %s: client %q in %q: %s", e.Time().Format("15:04:05.000"), e.Op, e.User, e.Room, e.Text))
	}
}

// recordHandled records which soakRoom first handled a message. Handling the message again is a violation unless the room
// was reloaded in between.
func (l *soakLedger) recordHandled(e event) {
	load := l.roomNumbers[e.Backend]
	if load == 0 {
		load = uint32(len(l.roomNumbers) + 1)
		l.roomNumbers[e.Backend] = load
	}
	all := l.handled[e.User]
	for len(all) < e.N {
		all = append(all, 0)
	}
	switch all[e.N-1] {
	case 0:
		all[e.N-1] = load
	case load:
		l.violations = append(l.violations, fmt.Sprintf("%s: message %d of client %q was handled twice by room %s", e.Time().Format("15:04:05.000"), e.N, e.User, e.Backend))
	default:
		l.repeated++
	}
	l.handled[e.User] = all
}

// checkFinishedClients verifies the messages of clients that left before the given time. The caller must ensure that all
// backend events up to that time have been recorded.
func (l *soakLedger) checkFinishedClients(before time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	rest := l.finished[:0]
	for _, e := range l.finished {
		if e.Time().After(before) {
			rest = append(rest, e)
			continue
		}
		l.checkClient(e)
		delete(l.handled, e.User)
	}
	l.finished = rest
}

// checkClient looks for lost messages from one client. The SDK must have reported each loss, unless the room was reloaded
// between the surrounding messages.
func (l *soakLedger) checkClient(e event) {
	l.clients++
	l.messages += e.N
	l.gaps += e.Gaps
	reported := e.Lost
	all := l.handled[e.User]
	before := uint32(0)
	for n := 1; n <= e.N; n++ {
		if n <= len(all) && all[n-1] != 0 {
			before = all[n-1]
			continue
		}
		after := uint32(0)
		for k := n; k < len(all) && after == 0; k++ {
			after = all[k]
		}
		switch {
		case reported > 0:
			reported--
		case before == after && before != 0:
			l.violations = append(l.violations, fmt.Sprintf("%s: message %d of %d of client %q in %s was lost while its backend had the room", e.Time().Format("15:04:05.000"), n, e.N, e.User, e.Room))
		default:
			l.lostInMoves++
		}
	}
}

// reportViolations fails the test for each violation recorded since the last call.
func (l *soakLedger) reportViolations(t *testing.T) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, b := range l.violations[l.reported:] {
		t.Error(b)
	}
	l.reported = len(l.violations)
}

func (l *soakLedger) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return fmt.Sprintf("clients that left: %d; messages: %d; repeated after a room moved: %d, lost: %d; gaps reported: %d; loads of rooms: %d; broken guarantees: %d",
		l.clients, l.messages, l.repeated, l.lostInMoves, l.gaps, len(l.roomNumbers), len(l.violations))
}
