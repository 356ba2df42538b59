package logins

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/trunkline-edge/trunkline/auth"
)

// peerList is a mutable list of peers for Follow.
type peerList struct {
	mu      sync.Mutex
	peers   []Peer
	changed chan struct{}
}

func newPeerList(peers ...Peer) *peerList {
	return &peerList{peers: peers, changed: make(chan struct{})}
}

func (o *peerList) list() ([]Peer, <-chan struct{}) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.peers, o.changed
}

func (o *peerList) set(peers ...Peer) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.peers = peers
	close(o.changed)
	o.changed = make(chan struct{})
}

func peer(name string, s *Store) Peer { return Peer{Name: name, Poll: s.ServePoll} }

// startFollowing runs s.Follow until the test ends or stop is called.
func startFollowing(t *testing.T, s *Store, o *peerList) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := s.Follow(ctx, o.list); err != nil {
			t.Error(err)
		}
	})
	stop = sync.OnceFunc(func() { cancel(); wg.Wait() })
	t.Cleanup(stop)
	return stop
}

func awaitLogin(t *testing.T, s *Store, id string) {
	t.Helper()
	for {
		changed := s.changed.Next()
		if got, ok := s.Get(appA, id); ok {
			if got != storedIdentity(id) {
				t.Errorf("login %s was replicated as %+v", id, got)
			}
			return
		}
		select {
		case <-changed:
		case <-t.Context().Done():
			t.Fatalf("login %s did not come over", id)
		}
	}
}

func TestALoginIsFoundAtEveryNode(t *testing.T) {
	clock := newClock()
	a, b, c := open(t, "", clock), open(t, "", clock), open(t, "", clock)
	put(t, a, appA, "before")
	mustFlush(t, a)
	stopA := startFollowing(t, a, newPeerList(peer("b", b), peer("c", c)))
	startFollowing(t, b, newPeerList(peer("a", a), peer("c", c)))
	startFollowing(t, c, newPeerList(peer("a", a), peer("b", b)))
	awaitLogin(t, b, "before")
	awaitLogin(t, c, "before")
	put(t, a, appA, "later")
	mustFlush(t, a)
	awaitLogin(t, c, "later")
	stopA()
	put(t, b, appA, "without a")
	mustFlush(t, b)
	awaitLogin(t, c, "without a")
}

func TestLoginReplicatesAfterItsOriginIsGone(t *testing.T) {
	clock := newClock()
	a, b, c := open(t, "", clock), open(t, "", clock), open(t, "", clock)
	put(t, a, appA, "1")
	mustFlush(t, a)
	seen := newPeerList(peer("a", a))
	startFollowing(t, b, seen)
	awaitLogin(t, b, "1")
	seen.set()
	startFollowing(t, c, newPeerList(peer("b", b)))
	awaitLogin(t, c, "1")
}

func TestFollowResumesFromSavedCursor(t *testing.T) {
	clock := newClock()
	path := filepath.Join(t.TempDir(), "logins.db")
	a, b := open(t, "", clock), open(t, path, clock)
	for i := range maxExportRecords + 7 {
		put(t, a, appA, fmt.Sprint(i))
	}
	mustFlush(t, a)
	stop := startFollowing(t, b, newPeerList(peer("a", a)))
	awaitLogin(t, b, fmt.Sprint(maxExportRecords+6))
	stop()
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	put(t, a, appA, "while away")
	mustFlush(t, a)

	b = open(t, path, clock)
	var records atomic.Int64
	counted := Peer{Name: "a", Poll: func(ctx context.Context, q []byte) ([]byte, error) {
		answer, err := a.ServePoll(ctx, q)
		if err == nil && len(answer) > cursorLength {
			got, err := decodeBatch(answer[cursorLength:])
			records.Add(int64(len(got)))
			return answer, err
		}
		return answer, err
	}}
	startFollowing(t, b, newPeerList(counted))
	awaitLogin(t, b, "while away")
	// Only the response that was in flight at shutdown may be repeated.
	if n := records.Load(); n > 8 {
		t.Errorf("%d records were replicated again, want at most 8", n)
	}
}

func TestFailedPollIsRetried(t *testing.T) {
	clock := newClock()
	a, b := open(t, "", clock), open(t, "", clock)
	put(t, a, appA, "1")
	mustFlush(t, a)
	var asked atomic.Int64
	flaky := Peer{Name: "a", Poll: func(ctx context.Context, q []byte) ([]byte, error) {
		switch asked.Add(1) {
		case 1:
			return nil, errors.New("peer is unreachable")
		case 2:
			return []byte("short"), nil
		}
		return a.ServePoll(ctx, q)
	}}
	startFollowing(t, b, newPeerList(flaky))
	awaitLogin(t, b, "1")
}

func TestTheLongestLoginsFitIntoOneAnswer(t *testing.T) {
	clock := newClock()
	a := open(t, "", clock)
	for i := range maxExportRecords {
		id := fmt.Sprint(i)
		ok := a.Put(appA, auth.Identity{
			Type: strings.Repeat("t", maxType), ID: id + strings.Repeat("i", maxID-len(id)), Name: strings.Repeat("n", maxName),
		})
		if !ok {
			t.Fatal("not accepted")
		}
	}
	mustFlush(t, a)
	answer, err := a.ServePoll(t.Context(), nil)
	if err != nil || len(answer) >= 1<<20 {
		t.Errorf("%d bytes, %v", len(answer), err)
	}
}

func TestInvalidCursorIsRejected(t *testing.T) {
	a := open(t, "", newClock())
	if _, err := a.ServePoll(t.Context(), []byte("x")); !errors.Is(err, errBatch) {
		t.Errorf("got %v", err)
	}
}

func TestJoiningPeerCausesNoWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		s := open(t, "", newClock())
		s.cfg.Log = slog.New(slog.NewTextHandler(&out, nil))
		ctx, cancel := context.WithTimeout(t.Context(), 3*pollRetryDelay)
		defer cancel()
		next := ErrPeerJoining
		s.follow(ctx, Peer{Name: "a", Poll: func(context.Context, []byte) ([]byte, error) {
			err := next
			next = errors.New("unreachable")
			return nil, err
		}})
		if got := out.String(); strings.Contains(got, "joining") || !strings.Contains(got, "unreachable") {
			t.Errorf("want a warning for the second error only, got:\n%s", got)
		}
	})
}

func TestFollowAdvancesWhenNoMoreCursorsCanBeSaved(t *testing.T) {
	s, origin := open(t, "", newClock()), open(t, "", newClock())
	for i := range maxSavedCursors {
		if err := s.file.saveCursor(fmt.Sprint(i), nil); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	polls := 0
	s.follow(ctx, Peer{Name: "new", Poll: func(ctx context.Context, cursor []byte) ([]byte, error) {
		if polls++; polls == 2 {
			cancel()
			if len(cursor) == 0 {
				t.Error("the second poll has no cursor")
			}
		}
		return origin.ServePoll(ctx, cursor)
	}})
}
