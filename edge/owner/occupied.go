package owner

import (
	"iter"
	"net/netip"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/wire"
)

// Players gives access to the sessions of one occupied room.
type Players struct{ hosted *HostedRoom }

// OccupiedRooms yields the rooms of this node's backends that have a player on any node. The caller must not hold a room's lock.
func (o *Owner) OccupiedRooms() iter.Seq2[room.Key, Players] {
	return func(yield func(room.Key, Players) bool) {
		for _, b := range o.all() {
			for _, h := range b.allRooms() {
				if players := (Players{h}); players.exist() && !yield(h.room.Key, players) {
					return
				}
			}
		}
	}
}

func (p Players) exist() bool {
	p.hosted.room.Lock()
	defer p.hosted.room.Unlock()
	for _, s := range p.hosted.sessions {
		if !s.info.Kind.IsRequest() {
			return true
		}
	}
	return false
}

// Addrs returns the players' IP addresses.
func (p Players) Addrs() (addrs []netip.Addr) {
	p.hosted.room.Lock()
	defer p.hosted.room.Unlock()
	for _, s := range p.hosted.sessions {
		var join wire.JoinBody
		if s.info.Kind.IsRequest() || join.Decode(s.info.Join) != nil {
			continue
		}
		if addr, err := netip.ParseAddr(string(join.Addr)); err == nil {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}
