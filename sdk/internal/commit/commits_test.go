package commit

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/limits/loglimit"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// fakeRoom is a Room and its Content, with the bucket below them. It records the effects of a commit in their order.
type fakeRoom struct {
	store.Bucket
	*Committer
	status  Status
	alarm   store.Alarm
	saveErr error

	mu      sync.Mutex
	effects []string
}

type fakeContent struct{ *fakeRoom }

func (f fakeContent) DeferAcks()                            {}
func (f fakeContent) Save() ([]byte, error)                 { return []byte("content"), f.saveErr }
func (f fakeContent) Name() string                          { return "" }
func (fakeContent) Kind() string                            { return "" }
func (fakeContent) Outbox() store.Outbox                    { return store.Outbox{} }
func (fakeContent) Senders(bool) store.Senders              { return store.Senders{} }
func (f fakeContent) Alarm() store.Alarm                    { return f.alarm }
func (f fakeContent) Players([]store.Player) []store.Player { return nil }
func (f fakeContent) Clients() map[ClientKey]bool           { return nil }

func (f *fakeRoom) Status() Status         { return f.status }
func (f *fakeRoom) HasTicks() bool         { return false }
func (f *fakeRoom) HasPostBacklog() bool   { return false }
func (f *fakeRoom) Wake()                  {}
func (f *fakeRoom) Stall(Wait) func()      { return func() {} }
func (f *fakeRoom) Committed(*store.State) { f.record("committed") }
func (f *fakeRoom) Deleted()               { f.record("deleted") }
func (f *fakeRoom) Rejected()              { f.record("rejected") }
func (f *fakeRoom) Unsavable()             { f.record("unsavable") }
func (f *fakeRoom) GiveUp()                { f.record("given up") }

func (f *fakeRoom) AwaitReminder() error {
	f.record("reminder")
	return nil
}

func (f *fakeRoom) Create(ctx context.Context, folder, name string, data []byte) error {
	if strings.HasPrefix(folder, "room-") && !strings.HasPrefix(name, "saved-") { // no effect waits for the marker
		f.record("write")
	}
	return f.Bucket.Create(ctx, folder, name, data)
}

// record counts an effect that repeats only once.
func (f *fakeRoom) record(effect string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.effects = slices.Compact(append(f.effects, effect))
}

func openFakeRoom(t *testing.T) *fakeRoom {
	f := &fakeRoom{Bucket: store.Dir(t.TempDir()), status: Status{Active: true}}
	log := slog.New(slog.DiscardHandler)
	monitor := NewStoreMonitor(f, log)
	_, err := monitor.Check(t.Context())
	testenv.Check(t, err)
	f.Committer = New(Config{
		ID: 2, Epoch: 1, Room: f, Content: fakeContent{f},
		Monitor: monitor, Goroutines: new(sync.WaitGroup), Log: log, Warnings: loglimit.New(log, loglimit.Interval),
	})
	_, err = f.Open(t.Context(), ToLoad)
	testenv.Check(t, err)
	return f
}

func TestEffectsOfACommitKeepTheirOrder(t *testing.T) {
	advance := func(f *fakeRoom) {
		for range 2 * maxInvalidSaves {
			f.Advance()
			time.Sleep(SaveInterval)
		}
	}
	for name, c := range map[string]struct {
		prepare func(f *fakeRoom)
		finish  func(f *fakeRoom)
		want    string
	}{
		"a waiter follows the write": {
			func(*fakeRoom) {}, advance, "write, saved true, committed",
		},
		"a reminder precedes the write of an alarm": {
			func(f *fakeRoom) { f.alarm.Time = 1 }, advance, "reminder, write, saved true, committed",
		},
		"an unwanted room is not written": {
			func(f *fakeRoom) { f.status.Unwanted = true }, advance, "committed, saved true",
		},
		"an abandoned room confirms nothing": {
			(*fakeRoom).Abandon, advance, "saved false",
		},
		"content that keeps failing ends the room": {
			func(f *fakeRoom) { f.saveErr = errors.New("invalid") }, advance, "unsavable, given up, saved false",
		},
		"a deletion takes the place of a commit": {
			func(f *fakeRoom) { f.status.Deleting = true }, (*fakeRoom).SaveWithRetries, "write, committed, saved true, deleted",
		},
		"an evicted room commits its last changes": {
			func(f *fakeRoom) { f.status = Status{Gone: true} }, func(f *fakeRoom) { f.Close(KeepChanges) }, "write, saved true, committed",
		},
		"a failed creation leaves nothing": {
			func(f *fakeRoom) { f.status = Status{Gone: true} }, func(f *fakeRoom) { f.Close(Discard) }, "saved false",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := openFakeRoom(t)
				f.Changed(Plain)
				f.After(func(saved bool) { f.record(fmt.Sprint("saved ", saved)) })
				c.prepare(f)
				c.finish(f)
				f.goroutines.Wait()
				if got := strings.Join(f.effects, ", "); got != c.want {
					t.Errorf("got %q, want %q", got, c.want)
				}
			})
		})
	}
}

func TestNextCommitIsDue(t *testing.T) {
	ann, start := ClientKey{User: "ann"}, time.Unix(1000, 0)
	for name, c := range map[string]struct {
		saveEvery time.Duration
		event     func(s *commitSchedule)
		want      time.Duration
	}{
		"after a change":                   {0, func(*commitSchedule) {}, SaveInterval},
		"after a message":                  {0, func(s *commitSchedule) { s.received(ann, 1) }, 0},
		"after a message with SaveEvery":   {time.Hour, func(s *commitSchedule) { s.received(ann, 1) }, time.Hour},
		"after much data with SaveEvery":   {time.Hour, func(s *commitSchedule) { s.received(ann, maxUnsaved) }, 0},
		"after a failure, even for much":   {0, func(s *commitSchedule) { s.failed(start); s.received(ann, maxUnsaved) }, SaveInterval},
		"when a sender leaves":             {time.Hour, func(s *commitSchedule) { s.received(ann, 1); s.left(ann) }, 0},
		"when a sender waits":              {time.Hour, func(s *commitSchedule) { s.received(ann, 1); s.expectAck(ann) }, 0},
		"when a client without any leaves": {time.Hour, func(s *commitSchedule) { s.left(ann) }, time.Hour},
	} {
		s := commitSchedule{saveEvery: c.saveEvery}
		s.started(start)
		s.succeeded()
		c.event(&s)
		if got := max(s.due(start).Sub(start), 0); got != c.want {
			t.Errorf("%s: due in %v, want %v", name, got, c.want)
		}
	}
}
