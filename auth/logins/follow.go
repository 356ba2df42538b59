package logins

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// This file serves and follows the stores of releases up to 0.2.0, which do not use package spread. Such a store long-polls every
// other store for all its changes, including imported ones. It saves one cursor per peer with the identities.

// Peer is another node whose logins [Store.Follow] copies by polling. It holds no logins, only the node's name and the call to poll it.
type Peer struct {
	// Name is the node's stable name, at most 128 bytes.
	Name string
	// Poll sends a request to the peer's ServePoll and returns the response.
	Poll func(ctx context.Context, request []byte) ([]byte, error)
}

const (
	// pollWait is how long ServePoll waits for a change before it responds with only the cursor.
	pollWait       = 10 * time.Second
	pollTimeout    = pollWait + 10*time.Second
	pollRetryDelay = time.Second
	maxPeerName    = 128
	// maxSavedCursors limits the number of peers with a saved cursor. After a restart, the store copies all identities again
	// from any peer beyond this limit.
	maxSavedCursors = 4096
)

// ErrPeerJoining is returned by Peer.Poll while the peer is still joining the cluster. Follow retries without a warning.
var ErrPeerJoining = errors.New("peer is still joining the cluster")

// ServePoll handles a poll from another store. The request is a cursor, or is empty for the first poll. The response is the
// next cursor, followed by a batch of changes, if any. If the peer is up to date, ServePoll waits up to 10 s for a change.
func (s *Store) ServePoll(ctx context.Context, request []byte) ([]byte, error) {
	if len(request) != 0 && len(request) != cursorLength {
		return nil, fmt.Errorf("serve login poll: %w: cursor has %d bytes, want 0 or %d", errBatch, len(request), cursorLength)
	}

	timer := time.NewTimer(pollWait)
	defer timer.Stop()
	for over := false; ; {
		// Subscribe before the export, so that a change right after the export still ends the wait.
		changed := s.changed.Next()
		batch, next, err := s.Export(request)
		if err != nil {
			return nil, err
		}

		// Respond if there are changes or the wait is over. Respond to the first poll immediately, so that the peer gets a cursor.
		if batch != nil || over || len(request) == 0 {
			return append(next, batch...), nil
		}

		select {
		case <-changed:
		case <-timer.C:
			over = true
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// Follow long-polls the stores of other nodes and imports their identities, until ctx is done. It retries a failed poll after a second.
// The peers function returns the live peers, and a channel that is closed when that list changes. Follow runs one goroutine per peer while
// that peer is in the list, and waits for the goroutines before it returns.
func (s *Store) Follow(ctx context.Context, peers func() ([]Peer, <-chan struct{})) error {
	var wg sync.WaitGroup
	defer wg.Wait()

	followed := map[string]context.CancelFunc{}
	for {
		list, changed := peers()
		alive := make(map[string]bool, len(list))
		for _, p := range list {
			alive[p.Name] = true
			if followed[p.Name] != nil || p.Name == "" || len(p.Name) > maxPeerName {
				continue
			}
			var one context.Context
			one, followed[p.Name] = context.WithCancel(ctx)
			wg.Go(func() { s.follow(one, p) })
		}

		for name, stop := range followed {
			if !alive[name] {
				stop()
				delete(followed, name)
			}
		}

		if !chans.Wait(ctx, changed) {
			return nil
		}
	}
}

func (s *Store) follow(ctx context.Context, p Peer) {
	failing := false
	cursor := s.file.cursor(p.Name)
	for ctx.Err() == nil {
		next, err := s.pollOnce(ctx, p, cursor)
		switch {
		case err == nil:
			cursor = next
			failing = false
			continue
		case ctx.Err() != nil:
			return
		case errors.Is(err, ErrPeerJoining):
			s.cfg.Log.Debug("cannot fetch logins from peer yet; retrying", "peer", p.Name, "err", err)
			chans.Sleep(ctx, pollRetryDelay)
			continue
		case !failing:
			s.cfg.Log.Warn("cannot fetch logins from peer; retrying", "peer", p.Name, "err", err)
		}

		failing = true
		s.pollFailures.Add(1)
		chans.Sleep(ctx, pollRetryDelay)
	}
}

// pollOnce asks the peer p for its changes after cursor, and imports them. It returns the next cursor, and saves it if it has moved.
func (s *Store) pollOnce(ctx context.Context, p Peer, cursor []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()

	answer, err := p.Poll(ctx, cursor)
	if err != nil {
		return nil, err
	}
	if len(answer) < cursorLength {
		return nil, fmt.Errorf("login poll response has %d bytes, want at least %d", len(answer), cursorLength)
	}

	next, batch := slices.Clone(answer[:cursorLength]), answer[cursorLength:]
	if len(batch) > 0 {
		if _, err := s.Import(batch, next); err != nil {
			return nil, err
		}
	} else if bytes.Equal(cursor, next) {
		return next, nil
	}

	if err := s.file.saveCursor(p.Name, next); err != nil {
		return nil, fmt.Errorf("save login cursor for %s: %w", p.Name, err)
	}
	return next, nil
}
