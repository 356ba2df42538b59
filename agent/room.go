package agent

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/sdk"
)

// A room stays loaded for one of these times after the end of a session or request, so that a client who returns reaches the same server.
// The server's answer decides which: emptyRoomTTL is for an accepted client, and the shorter times for a doubtful or rejected one.
const (
	emptyRoomTTL = 10 * time.Minute
	// doubtfulRoomTTL is how long a room stays after an anonymous client that the server has neither clearly accepted nor rejected.
	doubtfulRoomTTL = 30 * time.Second
	// rejectedRoomTTL is how long a room stays after a rejected client. It is just long enough for the rejection to reach the client's
	// node, which drops the frames of a released room.
	rejectedRoomTTL = time.Second
)

// loginTime is how long a server may take to reject a client whose upgrade it has accepted. An anonymous session that lasts this long
// counts as accepted.
const loginTime = time.Minute

// roomUse is what the agent keeps in each Room.Data. It counts the room's sessions and requests, and releases the room once it is unused.
type roomUse struct {
	timer   *time.Timer  // calls releaseIfIdle; restarted whenever users drops to 0
	leaving chans.Signal // when a move begins
	match   *match       // the latest; nil until the room has had one; only for the room's handlers
	served  atomic.Int32 // the sessions and requests that a process may have seen, or whose messages the agent acknowledges

	mu        sync.Mutex // guards the fields below
	users     int        // calls of begin without their end: sessions, requests, and a process that starts
	keepUntil time.Time  // the room is not released earlier; zero until its first use has ended
}

// newRoomUse returns a roomUse that releases the room after doubtfulRoomTTL, unless a client comes.
func newRoomUse(room *sdk.Room) *roomUse {
	return &roomUse{timer: time.AfterFunc(doubtfulRoomTTL, func() {
		_ = room.Do(func() { releaseIfIdle(room) }) // fails only if the room is already gone
	})}
}

func useOf(room *sdk.Room) *roomUse { return room.Data.(*roomUse) }

// releaseIfIdle releases a room that nobody needs, and tries again later if that fails. If the room's process still runs, it only stops
// that process and checks again later, so that the process has saved before another agent can start the next one.
func releaseIfIdle(room *sdk.Room) {
	use := useOf(room)
	if !use.isIdle() {
		return
	}
	if use.match != nil && !chans.IsClosed(use.match.done) {
		use.match.end(errRoomIdle)
		use.timer.Reset(rejectedRoomTTL)
		return
	}
	if err := room.Release(); err != nil {
		use.timer.Reset(doubtfulRoomTTL)
	}
}

func closeRoom(room *sdk.Room) {
	use := useOf(room)
	use.begin() // so that no later end restarts the timer
	use.timer.Stop()
}

func (u *roomUse) begin() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.users++
}

// end ends one use of the room, such as a session or a request. The room stays for at least ttl, and is then released if unused.
func (u *roomUse) end(ttl time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if until := time.Now().Add(ttl); until.After(u.keepUntil) {
		u.keepUntil = until
	}
	u.users--
	if u.users == 0 {
		u.timer.Reset(time.Until(u.keepUntil))
	}
}

// endRefused ends the use of the room by a client that was refused a process. Only the room's first client extends the room's stay, by
// rejectedRoomTTL, because retries would otherwise tie the room to an agent that cannot run it.
func (u *roomUse) endRefused() {
	u.mu.Lock()
	isFirst := u.keepUntil.IsZero()
	u.mu.Unlock()
	if isFirst {
		u.end(rejectedRoomTTL)
	} else {
		u.end(0)
	}
}

// shorten resets the time for which the room is kept to ttl from now, even if earlier clients would have kept it for longer. The room is
// then released if it is unused.
func (u *roomUse) shorten(ttl time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.keepUntil = time.Now().Add(ttl)
	if u.users == 0 {
		u.timer.Reset(ttl)
	}
}

func (u *roomUse) hasUsers() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.users > 0
}

func (u *roomUse) isIdle() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.users == 0 && !time.Now().Before(u.keepUntil)
}
