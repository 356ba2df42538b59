package entrance

import (
	"cmp"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/network/hostroute"
	"github.com/trunkline-edge/trunkline/wire"
)

var app, otherApp, unserved = wire.AppID{1}, wire.AppID{2}, wire.AppID{3}

// tokens is an Authenticator that knows the claims of each valid token.
type tokens map[string]Claims

func (t tokens) Verify(token []byte) (Claims, error) {
	if string(token) == "new key" {
		return Claims{}, ErrKeysOutdated
	}
	claims, ok := t[string(token)]
	if !ok {
		return Claims{}, errors.New("a detail that the client must not learn")
	}
	return claims, nil
}

func newAdmitter(auth tokens) *Admitter {
	return &Admitter{
		Auth:      auth,
		Policy:    func(id wire.AppID) (bool, int) { return id != unserved, 100 },
		AppRoutes: func(wire.AppID) hostroute.App { return hostroute.App{Exclusive: true, RoomRules: []byte("rules")} },
	}
}

// enter takes the steps of an entrance.
func enter(a *Admitter, token string, named wire.AppID, name string) (JoinRequest, *Refusal) {
	claims, err := a.Verify([]byte(token))
	if err == nil {
		err = claims.CheckApp(named)
	}
	if err != nil {
		return JoinRequest{}, RefuseToken(err)
	}
	admitted, refusal := a.Admit(claims)
	if refusal != nil {
		return JoinRequest{}, refusal
	}
	room, refusal := admitted.FindRoom(name)
	if refusal != nil {
		return JoinRequest{}, refusal
	}
	return admitted.Join(room, netip.IPv6Loopback(), "tcp")
}

func TestAdmission(t *testing.T) {
	a := newAdmitter(tokens{
		"any room":  {App: app, User: "ann"},
		"one room":  {App: app, User: "ann", Room: "abc"},
		"server":    {App: app, User: "ann", Room: "abc", Server: true},
		"unserved":  {App: unserved},
		"long user": {App: app, User: strings.Repeat("u", wire.MaxUser+1)},
		"long name": {App: app, Name: strings.Repeat("n", wire.MaxName+1)},
		"long data": {App: app, Data: make([]byte, wire.MaxJoinData+1)},
	})
	_, badName := wire.RoomOf(app, "")
	for _, c := range []struct {
		token string
		app   wire.AppID
		room  string
		want  Refusal
		rules string
	}{
		{"any room", app, "abc", Refusal{}, ""},
		{"one room", app, "abc", Refusal{}, "rules"},
		{"server", app, "abc", Refusal{}, ""},
		{"one room", app, "def", Refusal{Code: wire.CodeBadToken, Reason: reasonWrongRoom}, ""},
		{"any room", otherApp, "abc", Refusal{Code: wire.CodeBadToken, Reason: string(errOtherApp)}, ""},
		{"any room", app, "", Refusal{Code: wire.CodeBadRoomID, Reason: badName.Error()}, ""},
		{"unserved", unserved, "abc", Refusal{Code: wire.CodeUnknownApp, Reason: "App is not served here"}, ""},
		{"forged", app, "abc", Refusal{Code: wire.CodeBadToken}, ""},
		{"new key", app, "abc", Refusal{Code: wire.CodeTryLater}, ""},
		{"long user", app, "abc", Refusal{Code: wire.CodeBadToken}, ""},
		{"long name", app, "abc", Refusal{Code: wire.CodeBadToken}, ""},
		{"long data", app, "abc", Refusal{Code: wire.CodeBadToken}, ""},
		{strings.Repeat("t", wire.MaxToken+1), app, "abc", Refusal{Code: wire.CodeBadToken, Reason: string(ErrTokenSize)}, ""},
	} {
		join, refusal := enter(a, c.token, c.app, c.room)
		if got := *cmp.Or(refusal, &Refusal{}); got != c.want || string(join.RoomRules) != c.rules {
			t.Errorf("%.20s in %q: got %+v and the rules %q", c.token, c.room, got, join.RoomRules)
		}
		if refusal == nil && (join.App != app || join.User != "ann" || join.Next != 1 || join.Transport != "tcp" || !join.Addr.IsLoopback()) {
			t.Errorf("%s joins as %+v", c.token, join)
		}
	}
}

func TestOnlyAServerPassesAClosedSharedPath(t *testing.T) {
	for _, isServer := range []bool{false, true} {
		if refusal := newAdmitter(nil).CheckSharedPath(&Claims{App: app, Server: isServer}); (refusal == nil) != isServer {
			t.Errorf("server %v: got %+v", isServer, refusal)
		}
	}
}

func TestRoomHostsNeedTokensForOneRoom(t *testing.T) {
	hosts, _ := hostroute.New(app, []string{"host"}, "", false)
	openHosts, _ := hostroute.New(app, []string{"host"}, "", true)
	ordinary, _ := hostroute.New(app, []string{"query:room"}, "", false)
	page, _ := hostroute.New(app, nil, "page", true)
	guest := Claims{User: "guest"}
	for i, c := range []struct {
		has, at  *hostroute.Route
		claims   Claims
		admitted bool
	}{
		{hosts, nil, guest, false},
		{hosts, hosts, guest, false},
		{hosts, nil, Claims{User: "ann", Room: "abc"}, true},
		{hosts, hosts, Claims{User: "ann", Room: "abc"}, true},
		{hosts, nil, Claims{User: "server", Server: true}, true},
		{hosts, ordinary, guest, true},
		{hosts, page, Claims{}, true},
		{hosts, openHosts, Claims{}, true},
		{openHosts, nil, guest, true},
		{ordinary, nil, guest, true},
	} {
		a := newAdmitter(nil)
		a.AppRoutes = func(wire.AppID) hostroute.App { return hostroute.AppOf([]*hostroute.Route{c.has, page}) }
		if _, refusal := a.AdmitAt(c.at, c.claims); (refusal == nil) != c.admitted {
			t.Errorf("case %d: got %+v", i, refusal)
		}
	}
}

// roomAsToken takes a token's text for the room that it opens.
type roomAsToken struct{}

func (roomAsToken) Verify(token []byte) (Claims, error) {
	return Claims{App: app, User: "ann", Room: string(token)}, nil
}

func TestTokenForAllRoomsRenewsNoSessionWhereRoomsHaveHosts(t *testing.T) {
	hosts, _ := hostroute.New(app, []string{"host"}, "", false)
	a := Admitter{Auth: roomAsToken{}, AppRoutes: func(wire.AppID) hostroute.App { return hostroute.AppOf([]*hostroute.Route{hosts}) }}
	room, _ := wire.RoomOf(app, "abc")
	for token, want := range map[string]error{"abc": nil, "": TokenError(reasonAllRooms)} {
		if _, err := a.VerifyRenewal([]byte(token), app, "ann", room); !errors.Is(err, want) {
			t.Errorf("a token for the room %q: got %v, want %v", token, err, want)
		}
	}
}

func TestTokenForOneRoomCreatesNone(t *testing.T) {
	for room, allowed := range map[string]bool{"": true, "abc": false} {
		admitted, _ := newAdmitter(nil).Admit(Claims{App: app, Room: room})
		if refusal := admitted.CheckCreate(); (refusal == nil) != allowed {
			t.Errorf("a token for %q: got %+v", room, refusal)
		}
	}
}

func TestRenewalKeepsAppUserAndRoom(t *testing.T) {
	later := time.Unix(2_000_000_000, 0)
	room, _ := wire.RoomOf(app, "abc")
	for _, c := range []struct {
		claims Claims
		want   error
	}{
		{Claims{App: app, User: "ann", Expires: later}, nil},
		{Claims{App: app, User: "ann", Room: "abc", Expires: later}, nil},
		{Claims{App: app, User: "ann", Room: "def"}, errOtherSession},
		{Claims{App: app, User: "bob"}, errOtherSession},
		{Claims{App: otherApp, User: "ann"}, errOtherSession},
	} {
		renewed, err := newAdmitter(tokens{"t": c.claims}).VerifyRenewal([]byte("t"), app, "ann", room)
		if !errors.Is(err, c.want) || !renewed.Expires.Equal(c.claims.Expires) {
			t.Errorf("%+v: got %v and %v", c.claims, renewed.Expires, err)
		}
	}
}

func TestCachedTokenIsCheckedAgainAfterASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		auth := tokens{"t": {App: app}}
		a := newAdmitter(auth)
		var cache TokenCache
		for _, step := range []struct {
			wait  time.Duration
			token string
			valid bool
		}{{0, "t", true}, {0, "u", false}, {time.Second - 1, "t", true}, {1, "t", false}} {
			time.Sleep(step.wait)
			_, err := a.VerifyCached(&cache, step.token)
			if (err == nil) != step.valid {
				t.Errorf("%+v: got %v", step, err)
			}
			clear(auth) // the key is removed
		}
	})
}

func TestTokenForAnAppMustOpenAllItsRooms(t *testing.T) {
	a := newAdmitter(tokens{"any room": {App: app, User: "ann"}, "one room": {App: app, Room: "abc"}, "other": {App: otherApp}})
	for token, want := range map[string]error{
		"any room": nil, "one room": TokenError(reasonWrongRoom), "other": errOtherApp, "new key": ErrKeysOutdated,
	} {
		claims, err := a.VerifyForApp([]byte(token), app)
		if !errors.Is(err, want) || (claims.User == "ann") != (want == nil) {
			t.Errorf("%s: got %+v and %v", token, claims, err)
		}
	}
}
