package agent

import (
	"context"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/sdk"
)

// Each session and request keeps its room for one of these times after its end. Clients that return earlier reach the same server.
const (
	emptyRoomTTL = 10 * time.Minute
	// doubtfulRoomTTL follows an anonymous client that the server has neither clearly accepted nor rejected.
	doubtfulRoomTTL = 30 * time.Second
	// rejectedRoomTTL only lets the rejection reach the client's node, which drops the frames of a released room.
	rejectedRoomTTL = time.Second
)

// loginTime is how long a server may take to reject a client whose upgrade it has accepted.
const loginTime = time.Minute

// roomUse is a Room.Data. It counts the room's sessions and requests, and releases the room when it is no longer needed.
type roomUse struct {
	timer *time.Timer

	mu        sync.Mutex
	users     int // sessions and requests
	keepUntil time.Time
	unsettled int             // requests for which a move waits
	settled   chans.Signal    // when unsettled falls
	staying   context.Context // ends when the room is about to leave
	leave     context.CancelFunc
}

// newRoomUse calls onIdle when the room may be idle.
func newRoomUse(onIdle func()) *roomUse {
	u := &roomUse{timer: time.AfterFunc(doubtfulRoomTTL, onIdle)}
	u.staying, u.leave = context.WithCancel(context.Background())
	return u
}

func useOf(room *sdk.Room) *roomUse { return room.Data.(*roomUse) }

func (a *Agent) openRoom(room *sdk.Room, creator string, _ []byte) error {
	room.Data = newRoomUse(func() {
		_ = room.Do(func() { // fails only if the room is already gone
			if use := useOf(room); use.isIdle() && room.Release() != nil {
				use.timer.Reset(doubtfulRoomTTL)
			}
		})
	})
	if creator != "" {
		useOf(room).begin()
		useOf(room).end(emptyRoomTTL)
	}
	a.rooms.Store(room, nil)
	return nil
}

func (a *Agent) closeRoom(room *sdk.Room) {
	a.rooms.Delete(room)
	use := useOf(room)
	use.begin() // so that no later end restarts the timer
	use.timer.Stop()
}

func (u *roomUse) begin() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.users++
}

// end follows each begin, and keeps the room for at least ttl.
func (u *roomUse) end(ttl time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if until := time.Now().Add(ttl); until.After(u.keepUntil) {
		u.keepUntil = until
	}
	if u.users--; u.users == 0 {
		u.timer.Reset(time.Until(u.keepUntil))
	}
}

func (u *roomUse) isIdle() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.users == 0 && !time.Now().Before(u.keepUntil)
}

// delayMove makes finishRequests wait until settle is called. staying ends when that wait begins.
func (u *roomUse) delayMove() (staying context.Context, settle func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.unsettled++
	return u.staying, sync.OnceFunc(func() {
		u.mu.Lock()
		defer u.mu.Unlock()
		u.unsettled--
		u.settled.Broadcast()
	})
}

// finishRequests interrupts the requests that the next agent can repeat, and waits for the others until ctx ends. It reports
// whether there were any.
func (u *roomUse) finishRequests(ctx context.Context) (found bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.leave()
	u.staying, u.leave = context.WithCancel(context.Background()) // the move may fail
	found = u.unsettled > 0
	for u.unsettled > 0 {
		if u.settled.Await(ctx, &u.mu) != nil {
			break
		}
	}
	return found
}
