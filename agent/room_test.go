package agent

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestRejectedClientNeitherShortensNorExtendsARoomsLife(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		expired, start := make(chan time.Time, 1), time.Now()
		use := &roomUse{timer: time.AfterFunc(time.Hour, func() { expired <- time.Now() })}
		for _, ttl := range []time.Duration{emptyRoomTTL, rejectedRoomTTL} {
			use.begin()
			use.end(ttl)
			time.Sleep(time.Minute)
		}
		if kept := (<-expired).Sub(start); kept != emptyRoomTTL || !use.isIdle() {
			t.Errorf("the room was kept for %v, and idle is %t", kept, use.isIdle())
		}
		if use.begin(); use.isIdle() {
			t.Error("a room with a client is idle")
		}
	})
}

// Proves rule 17.8.
func TestStrangersKeepARoomOnlyIfTheServerAcceptsThem(t *testing.T) {
	session := func(flags wire.RequestFlags, age time.Duration, kicked bool) time.Duration {
		return (&relay{upgrade: upgrade{flags: flags}, connectedAt: time.Now().Add(-age)}).roomTTL(kicked)
	}
	request := func(anonymous bool, method string, status int) time.Duration {
		return (&exchange{caller: sdk.Caller{Anonymous: anonymous}}).roomTTLAfter(&http.Request{Method: method}, status)
	}
	for name, test := range map[string][2]time.Duration{
		"refused upgrade":     {new(relay).roomTTL(true), rejectedRoomTTL},
		"failed login":        {session(wire.RequestAnonymous, time.Second, true), rejectedRoomTTL},
		"left before a login": {session(wire.RequestAnonymous, time.Second, false), doubtfulRoomTTL},
		"long session":        {session(wire.RequestAnonymous, loginTime, true), emptyRoomTTL},
		"session with token":  {session(0, time.Second, true), emptyRoomTTL},
		"refused request":     {request(false, "POST", 401), rejectedRoomTTL},
		"page":                {request(true, "GET", 200), doubtfulRoomTTL},
		"redirect to a login": {request(true, "POST", 302), doubtfulRoomTTL},
		"change":              {request(true, "POST", 201), emptyRoomTTL},
		"request with token":  {request(false, "GET", 200), emptyRoomTTL},
	} {
		if test[0] != test[1] {
			t.Errorf("%s: the room is kept for %v, want %v", name, test[0], test[1])
		}
	}
}
