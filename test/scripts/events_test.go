package scripts

import (
	"fmt"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

const stepTimeout = 15 * time.Second

type event struct {
	text   string
	number int // counts the events of all subjects from 1
}

func (e event) String() string { return e.text }

// events has what the backend has done, and the script has not checked yet. A script takes the events of one subject in their order.
type events struct {
	mu      sync.Mutex
	pending map[string][]event
	count   int
	changed chans.Signal
}

func newEvents() *events { return &events{pending: map[string][]event{}} }

func (e *events) add(subject, text string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.count++
	e.pending[subject] = append(e.pending[subject], event{text, e.count})
	e.changed.Broadcast()
}

// next waits for the oldest event of a subject.
func (e *events) next(subject string) event {
	for timeout := time.After(stepTimeout); ; {
		e.mu.Lock()
		list, changed := e.pending[subject], e.changed.Next()
		if len(list) > 1 {
			e.pending[subject] = list[1:]
		} else {
			delete(e.pending, subject)
		}
		e.mu.Unlock()
		if len(list) > 0 {
			return list[0]
		}
		select {
		case <-changed:
		case <-timeout:
			return event{text: "(nothing)"}
		}
	}
}

// unchecked describes the pending events, or returns "" if there are none.
func (e *events) unchecked() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.pending) == 0 {
		return ""
	}
	return fmt.Sprintf("%q", e.pending)
}
