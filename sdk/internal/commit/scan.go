package commit

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/limits/loglimit"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// sdk/js/backend/commit/scan.js has the same rules and limits.
const (
	// scanBatch is the number of rooms that a scan reads concurrently.
	scanBatch = 8
	// scanPageTime bounds a page, and so the work that is repeated after a crash.
	scanPageTime = time.Second
	// scanFailurePause follows a failed read, so that a store that fails only some reads gives few rooms a needless load.
	scanFailurePause = time.Second
	// scanListTTL is how long the list of rooms is kept for the next page.
	scanListTTL = time.Minute
)

// Scanner finds the stored rooms that have an alarm or unsent posts, one page at a time. Between pages it keeps only the room IDs. It is
// safe for concurrent use.
type Scanner struct {
	store    *StoreMonitor
	hasRooms func() bool
	foreign  *loglimit.Logger // a store of another app would log each of its rooms

	mu     sync.Mutex    // guards the fields below
	rest   []wire.RoomID // the rooms after the last page, sorted; empty unless another page is expected
	expiry *time.Timer   // clears rest
}

// NewScanner returns a Scanner for a backend's store. It reads at half speed while hasRooms reports true.
func NewScanner(store *StoreMonitor, hasRooms func() bool) *Scanner {
	return &Scanner{store: store, hasRooms: hasRooms, foreign: loglimit.New(store.health.log, time.Hour)}
}

// Page scans the rooms of app from the given ID on. It fails if the store is unreachable or has been replaced, so that an outage never
// looks like a range without alarms.
func (s *Scanner) Page(ctx context.Context, app wire.AppID, from wire.RoomID) (page wire.ScanPage, err error) {
	ids, err := s.takeList(ctx, from)
	if err != nil {
		return page, err
	}

	for start := time.Now(); len(ids) > 0 && len(page.Due)+scanBatch <= wire.MaxDueRooms && time.Since(start) < scanPageTime; {
		batch := ids[:min(scanBatch, len(ids))]
		ids = ids[len(batch):]
		if err := s.scanBatch(ctx, app, batch, &page); err != nil {
			return page, err
		}
	}

	// Below a lost mount, rooms are missing without any error.
	if err := s.store.identity.confirm(ctx, s.store); err != nil {
		return page, err
	}
	page.Done = len(ids) == 0
	if !page.Done {
		page.Next = ids[0]
		s.swapList(ids)
	}
	return page, nil
}

// takeList returns the IDs of the stored rooms from the given ID on. It lists the store unless the last page has ended there.
func (s *Scanner) takeList(ctx context.Context, from wire.RoomID) ([]wire.RoomID, error) {
	ids := s.swapList(nil)
	if len(ids) > 0 && ids[0] == from {
		return ids, nil
	}

	ids, err := store.ListRooms(ctx, s.store.bucket) // the monitor would take a long listing for a hung call
	first, _ := slices.BinarySearch(ids, from)
	return ids[first:], err
}

// swapList keeps ids for scanListTTL, and returns the list that was kept before.
func (s *Scanner) swapList(ids []wire.RoomID) (kept []wire.RoomID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.expiry != nil {
		s.expiry.Stop()
	}
	if ids != nil {
		s.expiry = time.AfterFunc(scanListTTL, func() { s.swapList(nil) })
	}
	kept, s.rest = s.rest, ids
	return kept
}

// scannedRoom is the result of reading one room, without its content.
type scannedRoom struct {
	due     wire.DueRoom
	epoch   wire.Epoch
	foreign bool // its name belongs to another app
	err     error
}

// scanBatch adds some rooms to a page, and then pauses for the running rooms or after a failed read.
func (s *Scanner) scanBatch(ctx context.Context, app wire.AppID, ids []wire.RoomID, page *wire.ScanPage) error {
	start := time.Now()
	rooms := make([]scannedRoom, len(ids))
	var reads sync.WaitGroup
	for i, id := range ids {
		reads.Go(func() { rooms[i] = s.read(ctx, app, id) })
	}
	reads.Wait()

	var pause time.Duration
	if slices.ContainsFunc(rooms, scannedRoom.hasBucketFailed) {
		if err := s.store.identity.confirm(ctx, s.store); err != nil {
			return err
		}
		pause = scanFailurePause
	} else if s.hasRooms() {
		pause = time.Since(start)
	}

	if ctx.Err() != nil {
		return ctx.Err()
	}
	for _, room := range rooms {
		s.add(page, room)
	}
	if pause > 0 && !chans.Sleep(ctx, pause) {
		return ctx.Err()
	}
	return nil
}

func (s *Scanner) read(ctx context.Context, app wire.AppID, id wire.RoomID) scannedRoom {
	stored, err := store.ReadRoom(ctx, s.store, id.String())
	room := scannedRoom{due: wire.DueRoom{Room: id, Retry: stored.UnsentPosts > 0 || stored.Alarm.Retries > 0}, epoch: stored.Epoch}
	if !errors.Is(err, store.ErrNoRoom) {
		room.err = err
	}
	if stored.Alarm.Retries == 0 {
		room.due.Alarm = stored.Alarm.Time
	}
	if named, err := wire.RoomOf(app, stored.Name); err == nil && !app.IsZero() {
		room.foreign = named != id
	}
	return room
}

// hasBucketFailed tells a failed call from a corrupt room. The monitor passes the error for a missing directory on unmarked.
func (r scannedRoom) hasBucketFailed() bool {
	_, ofBucket := errors.AsType[bucketError](r.err)
	return ofBucket || errors.Is(r.err, fs.ErrNotExist)
}

func (s *Scanner) add(page *wire.ScanPage, r scannedRoom) {
	log, id := s.store.health.log, r.due.Room
	page.Rooms++
	page.Epoch = max(page.Epoch, r.epoch)
	switch {
	case r.hasBucketFailed():
		log.Warn("the store scan cannot read a room, so the cluster will load it to look for an alarm", "room", id, "err", r.err)
		page.Due = append(page.Due, wire.DueRoom{Room: id, Retry: true})
	case r.err != nil:
		log.Error("the store scan skips a corrupt room, so its alarm and posts are not scheduled", "room", id, "err", r.err)
		page.Skipped++
	case r.due.Alarm == 0 && !r.due.Retry:
	case r.foreign:
		s.foreign.Warn("the store scan skips rooms that were stored under another app ID; check the app's ID and the store's prefix", "room", id)
		page.Skipped++
	default:
		page.Due = append(page.Due, r.due)
	}
}
