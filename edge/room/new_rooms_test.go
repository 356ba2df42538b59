package room

import (
	"net/http"
	"net/netip"
	"testing"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
	"github.com/trunkline-edge/trunkline/wire"
)

type noRoomLimit struct{}

func (noRoomLimit) RoomsLeft(wire.AppID, wire.RoomID) (int, int, bool) { return 0, 0, true }

func TestEachLimitOfNewRoomsAllowsItsBurst(t *testing.T) {
	server := (&wire.RequestHead{Flags: wire.RequestServer, Method: []byte(http.MethodGet)}).Append(nil)
	far, loopback := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("127.0.0.1")
	for name, c := range map[string]struct {
		q    entrance.JoinRequest
		want int
	}{
		"user":     {entrance.JoinRequest{Addr: far, User: "ann"}, 1 * burstSeconds},
		"address":  {entrance.JoinRequest{Addr: far}, 2 * burstSeconds},
		"server":   {entrance.JoinRequest{Addr: far, User: "ann", Request: server}, 3 * burstSeconds},
		"loopback": {entrance.JoinRequest{Addr: loopback, User: "ann"}, 100},
	} {
		var limits newRoomLimits
		limits.init(&env.Config{ExemptLoopback: true, UnknownRate: env.UnknownRate{PerUser: 1, PerAddr: 2, PerApp: 3}}, noRoomLimit{})
		got := 0
		for range 100 {
			allowed := limits.take(&c.q, ratelimit.AppConsumer(c.q.App, true), t0)
			if allowed {
				got++
			}
		}
		if got != c.want {
			t.Errorf("%s: %d joins have passed, want %d", name, got, c.want)
		}
	}
}

// hundredRooms is a limit of 100 rooms, of which the last 10 are spare.
type hundredRooms struct {
	left    int
	counted bool
}

func (h hundredRooms) RoomsLeft(wire.AppID, wire.RoomID) (int, int, bool) {
	return h.left, 100, h.counted
}

func TestUserGetsFewerSpareRoomsThanAreLeft(t *testing.T) {
	spare := spareRooms{taken: make(map[wire.AppID]*ratelimit.Tally)}
	for _, step := range []struct {
		name  string
		user  string
		table hundredRooms
		want  int // of 20 joins
	}{
		{"before the last tenth", "ann", hundredRooms{left: 11}, 20},
		{"in the last tenth", "ann", hundredRooms{left: 5}, 5},
		{"with her share taken", "ann", hundredRooms{left: 5}, 0},
		{"another user", "bob", hundredRooms{left: 3}, 3},
		{"a room that counts already", "ann", hundredRooms{left: 3, counted: true}, 20},
		{"at the limit, where the leader refuses", "ann", hundredRooms{}, 20},
		{"below the tenth again", "bob", hundredRooms{left: 11}, 20},
		{"with her share forgotten", "ann", hundredRooms{left: 5}, 5},
	} {
		spare.table = step.table
		got := 0
		for range 20 {
			allowed := spare.take(Key{}, ratelimit.AppConsumer(wire.AppID{}, true).AsUser(step.user))
			if allowed {
				got++
			}
		}
		if got != step.want {
			t.Errorf("%s: %d joins have passed, want %d", step.name, got, step.want)
		}
	}
}
