package scripts

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// commitTime lets a backend do all else first, so that a frame which does not wait for its commit always overtakes it.
const commitTime = time.Millisecond

// fakeStore has files in memory, and injects a script's faults into the calls for its room.
type fakeStore struct {
	room wire.RoomID // replaces roomID if set

	mu     sync.Mutex
	files  map[string][]byte // by "folder/name"
	faults map[string]string // "block", "fail" or "lose", for the next "open", "read", "commit" or "delete"
	down   bool              // every call without such a fault fails

	waits, resume chan struct{}
	settled       chan struct{} // closed when a backend has confirmed the first commit, by reading its seal
	hasState      bool
}

func newFakeStore() *fakeStore {
	return &fakeStore{
		files: map[string][]byte{}, faults: map[string]string{},
		waits: make(chan struct{}, 1), resume: make(chan struct{}), settled: make(chan struct{}),
	}
}

func (s *fakeStore) inject(fault, kind string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults[kind] = fault
}

func (s *fakeStore) setDown(down bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down = down
}

func createsState(c call) bool {
	const kindOffset, kindState = 4, 2 // where a record has its kind, and the kind of a state
	return c.Op == "create" && bytes.HasPrefix(c.Data, []byte("TRS")) && c.Data[kindOffset] == kindState
}

func (s *fakeStore) takeFault(c call) string {
	kind := ""
	switch {
	case !strings.HasPrefix(c.Folder, "room-"):
	case c.Op == "list":
		kind = "open"
	case c.Op == "read":
		kind = "read"
	case c.Op == "delete":
		kind = "delete"
	case createsState(c):
		kind = "commit"
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	defer delete(s.faults, kind)
	if s.down {
		return cmp.Or(s.faults[kind], "fail")
	}
	return s.faults[kind]
}

// answer is like apply, but with faults. A blocked call fails when crashed is closed.
func (s *fakeStore) answer(c call, crashed <-chan struct{}) reply {
	switch s.takeFault(c) {
	case "fail":
		return reply{Error: "the script fails the call"}
	case "lose":
		s.apply(c)
		return reply{Error: "the script loses the response"}
	case "block":
		s.waits <- struct{}{}
		select {
		case <-s.resume:
		case <-crashed:
			return crashedReply
		}
	}

	if createsState(c) {
		select {
		case <-time.After(commitTime):
		case <-crashed:
			return crashedReply
		}
	}
	return s.apply(c)
}

func (s *fakeStore) apply(c call) (r reply) {
	s.mu.Lock()
	defer s.mu.Unlock()
	path := c.Folder + "/" + c.Name
	switch c.Op {
	case "create":
		_, r.Found = s.files[path]
		if !r.Found {
			s.files[path], s.hasState = c.Data, s.hasState || createsState(c)
		}
	case "read":
		r.Data, r.Found = s.files[path]
		if s.hasState && c.Folder != "store" && !chans.IsClosed(s.settled) {
			close(s.settled)
		}
	case "delete":
		delete(s.files, path)
	case "list":
		for file := range s.files {
			if name, ok := strings.CutPrefix(file, path); ok {
				r.Names = append(r.Names, name)
			}
		}
	}
	return r
}

func (s *fakeStore) roomID() wire.RoomID { return cmp.Or(s.room, roomID) }

// fence opens the room as a backend of a much later epoch.
func (s *fakeStore) fence(t *testing.T) store.State {
	_, state, err := store.Open(t.Context(), asker(s.apply), s.roomID(), 1<<40)
	testenv.Check(t, err)
	return state
}

// clone lets a step open the room without fencing its backend.
func (s *fakeStore) clone() *fakeStore {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &fakeStore{room: s.room, files: maps.Clone(s.files), settled: make(chan struct{})}
}

// refuses reports whether a backend of this epoch is fenced.
func (s *fakeStore) refuses(t *testing.T, epoch wire.Epoch) bool {
	_, _, err := store.Open(t.Context(), asker(s.clone().apply), s.roomID(), epoch)
	return errors.Is(err, store.ErrFenced)
}

// timeToAlarm is rounded to minutes.
func (s *fakeStore) timeToAlarm(t *testing.T) time.Duration {
	return time.Until(time.UnixMilli(s.clone().fence(t).Alarm.Time)).Round(time.Minute)
}

// describe returns what the room's next backend would find.
func (s *fakeStore) describe(t *testing.T) string {
	state := s.clone().fence(t)
	text := "nothing"
	if state.Content != nil {
		text = fmt.Sprintf("%q", state.Content)
	}
	if state.Alarm.Time != 0 {
		text += " alarm"
	}
	if len(state.Requests) > 0 {
		text += fmt.Sprint(" keys=", len(state.Requests))
	}
	if state.Kind != "" {
		text += " kind=" + state.Kind
	}
	if len(state.Outbox.Posts) > 0 {
		text += fmt.Sprint(" posts=", len(state.Outbox.Posts))
	}
	if len(state.Outbox.DeadLetters) > 0 {
		text += fmt.Sprint(" letters=", len(state.Outbox.DeadLetters))
	}
	if len(state.Senders.List) > 0 {
		text += fmt.Sprint(" senders=", len(state.Senders.List))
	}
	return text
}
