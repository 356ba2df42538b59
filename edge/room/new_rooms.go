package room

import (
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
	"github.com/trunkline-edge/trunkline/wire"
)

// burstSeconds is the burst of each rate in Config.UnknownRate, in seconds of that rate.
const burstSeconds = 4

// newRoomLimits limits the joins to rooms that are not in the table, because each costs a commit and a place in the app's limit of rooms.
// It has a rate for each address, user and app, and shares out the app's last rooms. It is safe for concurrent use, and its fields never
// change after init.
type newRoomLimits struct {
	exemptLoopback bool
	perAddr        ratelimit.AddrBuckets
	perUser        *ratelimit.Buckets[appUser]
	perApp         *ratelimit.Buckets[wire.AppID]
	spare          spareRooms
}

type appUser struct {
	app  wire.AppID
	user string
}

func (l *newRoomLimits) init(cfg *env.Config, table roomCounter) {
	rate := cfg.UnknownRate
	l.exemptLoopback = cfg.ExemptLoopback
	l.perAddr = ratelimit.NewAddrBuckets(rate.PerAddr, int(burstSeconds*rate.PerAddr))
	l.perUser = ratelimit.NewBuckets[appUser](rate.PerUser, int(burstSeconds*rate.PerUser))
	l.perApp = ratelimit.NewBuckets[wire.AppID](rate.PerApp, int(burstSeconds*rate.PerApp))
	l.spare = spareRooms{table: table, taken: make(map[wire.AppID]*ratelimit.Tally)}
}

// take reports whether a join may add a room. It counts the join against the rates of its address, its user and its app, and then against
// the app's spare rooms, and stops at the first limit that refuses. Loopback addresses may be exempt, and a server's request counts only
// against its app's rate. app is the consumer of q's app.
func (l *newRoomLimits) take(q *entrance.JoinRequest, app ratelimit.Consumer, now time.Time) (allowed bool) {
	if l.exemptLoopback && q.Addr.Unmap().IsLoopback() {
		return true
	}
	if isFromServer(q) { // a server acts for all users of its app, so only the app's limit applies
		return l.perApp.Allow(q.App, now)
	}

	allowed = l.perAddr.Allow(q.Addr, now)
	if allowed && q.User != "" {
		allowed = l.perUser.Allow(appUser{q.App, q.User}, now)
	}
	if allowed {
		allowed = l.perApp.Allow(q.App, now)
	}
	if allowed {
		allowed = l.spare.take(Key{q.App, q.Room}, app.AsUser(q.User).From(q.Addr))
	}
	return allowed
}

func isFromServer(q *entrance.JoinRequest) bool {
	var head wire.RequestHead
	return head.Decode(q.Request) == nil && head.Flags&wire.RequestServer != 0
}

// roomCounter is the part of placement.Table that knows the apps' limits of rooms.
type roomCounter interface {
	RoomsLeft(app wire.AppID, room wire.RoomID) (left, limit int, counted bool)
}

// spareRooms keeps one user or address from taking the last tenth of an app's limit of rooms, by the rule of [ratelimit.Places].
//
// The table does not know who has added a room. So a node counts the rooms of that last tenth that its own clients ask for, and forgets
// the counts when it finds the app below that tenth. spareRooms is safe for concurrent use.
type spareRooms struct {
	table roomCounter

	mu    sync.Mutex
	taken map[wire.AppID]*ratelimit.Tally // has an entry for each app that was last seen within its last tenth
}

// take reports whether consumer may add a room, whose ID is 0 if it has none yet. Within the last tenth of the app's limit of rooms, it
// counts the room against the consumer, and refuses one that has too many of those rooms. It allows a room that the table already counts,
// and any room once none is left, because the leader enforces the limit itself.
func (s *spareRooms) take(key Key, consumer ratelimit.Consumer) (allowed bool) {
	left, limit, counted := s.table.RoomsLeft(key.App, key.ID)
	if counted || left <= 0 {
		return true
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	spare := ratelimit.SpareOf(limit)
	if left >= spare {
		delete(s.taken, key.App)
	}
	if left > spare {
		return true
	}

	if s.taken[key.App] == nil {
		s.taken[key.App] = new(ratelimit.Tally)
	}
	return s.taken[key.App].TakeSpare(consumer.Within(ratelimit.Room), left)
}
