package request_test

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/internal/network/hostroute"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// roomHosts gives each room of testApp a host under .localhost. It believes every JWT until it has a failure, also an expired one.
type roomHosts struct{ failure atomic.Pointer[error] }

type roomClaims struct {
	jwt.RegisteredClaims
	Room   string
	Server bool
}

func (h *roomHosts) Verify(token []byte) (entrance.Claims, error) {
	if failure := h.failure.Load(); failure != nil {
		return entrance.Claims{}, *failure
	}
	var c roomClaims
	if _, _, err := jwt.NewParser().ParseUnverified(string(token), &c); err != nil {
		return entrance.Claims{}, err
	}
	app, err := wire.ParseAppID(c.Audience[0])
	return entrance.Claims{App: app, User: "ann", Room: c.Room, Server: c.Server, Expires: c.ExpiresAt.Time}, err
}

func (h *roomHosts) option(_ *Config, d *Deps, _ *fakeRouter) {
	route, _ := hostroute.New(testApp, []string{"host"}, "", false)
	route.Host = "*.localhost"
	d.Route = func(_, _, _ string) *hostroute.Route { return route }
	d.Auth = h
}

func (c roomClaims) token(app wire.AppID, lifetime time.Duration) string {
	c.Audience = []string{app.String()}
	c.ExpiresAt = jwt.NewNumericDate(time.Now().Add(lifetime))
	token, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, c).SignedString([]byte("key"))
	return token
}

func tokenFor(room string, lifetime time.Duration) string {
	return roomClaims{Room: room}.token(testApp, lifetime)
}

func cookieOf(token string) string { return "__Host-trunkline=" + token }

// visit sends a browser's GET to a room's host. All hosts share the client's connection.
func (w *webClient) visit(room, target, cookie string) (expect func(status int) *http.Response) {
	r, err := http.NewRequestWithContext(w.T.Context(), "GET", "https://"+w.HTTP.String()+target, nil)
	testenv.Check(w.T, err)
	r.Host = room + ".localhost"
	r.Header = http.Header{"Accept": {"text/html"}, "Cookie": {cookie}}
	return w.start(r)
}

func TestLinkLogsABrowserInToOneRoom(t *testing.T) {
	inBothVersions(t, func(t *testing.T, w *webClient) {
		link := w.visit("a", "/lab?token="+tokenFor("a", time.Hour)+"&x=1", cookieOf(tokenFor("a", -time.Hour)))(303)
		w.text(link)
		if link.Header.Get("Location") != "/lab?x=1" || link.Header.Get("Cache-Control") != "no-store" || len(w.Router.Sessions) > 0 {
			t.Fatalf("got %v after %d requests to a room", link.Header, len(w.Router.Sessions))
		}
		cookie := cookieOf(link.Cookies()[0].Value)
		expect := w.visit("a", "/lab?x=1", "own=1; "+cookie)
		s := w.AwaitRequest()
		if headers := string(s.Head().Headers); s.Join.User != "ann" || s.Join.RoomText() != "a" || !strings.Contains(headers, "Cookie: own=1\r\n") ||
			strings.Contains(headers, "__Host") {
			t.Errorf("the room %q got %q from %q", s.Join.RoomText(), headers, s.Join.User)
		}
		s.Answer(200, "", "")
		w.text(expect(200))
		w.visit("b", "/", cookie)(403)
	}, new(roomHosts).option)
}

func TestNothingReachesARoomWithoutItsLogin(t *testing.T) {
	inBothVersions(t, func(t *testing.T, w *webClient) {
		for _, c := range []struct {
			token  string
			status int
			text   string
		}{
			{"", 401, "You are not logged in"},
			{tokenFor("a", -time.Second), 401, "Your login has ended"},
			{tokenFor("b", time.Hour), 403, "The token is for another room"},
			{tokenFor("", time.Hour), 403, "Only a user's token for this one room"},
			{roomClaims{Room: "a", Server: true}.token(testApp, time.Hour), 403, "Only a user's token for this one room"},
			{roomClaims{Room: "a"}.token(otherApp, time.Hour), 401, ""},
			{"s3cr3t", 401, "You"},
		} {
			for target, cookie := range map[string]string{"/?token=" + c.token: "", "/": cookieOf(c.token)} {
				got := w.visit("a", target, cookie)(c.status)
				if text := w.text(got); !strings.HasPrefix(text, c.text) || got.Header["Set-Cookie"] != nil || len(w.Router.Sessions) > 0 {
					t.Errorf("%+v at %.8s: got %q and %v after %d requests to a room", c, target, text, got.Header, len(w.Router.Sessions))
				}
			}
		}
	}, new(roomHosts).option)
}

const atRoomA = " HTTP/1.1\r\nHost: a.localhost\r\n"

func (w *fixture) openSocket(target, headers, answer string) (*rawHTTP, *http.Response) {
	c := w.SendRaw("GET " + target + atRoomA + upgradeHeaders + headers + "\r\n")
	w.awaitSession().Begin(101, 0, answer, "")
	return c, c.Response("GET")
}

func TestWebSocketAtARoomsHostNeedsItsOwnPageOrAToken(t *testing.T) {
	w := newFixture(t, new(roomHosts).option)
	cookie := "Cookie: " + cookieOf(tokenFor("a", time.Hour)) + "\r\n"
	w.SendRaw("GET /"+atRoomA+upgradeHeaders+"\r\n").Expect(401, "not logged in")
	w.SendRaw("GET /"+atRoomA+upgradeHeaders+cookie+"Origin: http://b.localhost\r\n\r\n").Expect(403, "another host")
	if len(w.Router.Sessions) > 0 {
		t.Fatal("a refused upgrade has reached the room")
	}
	for target, headers := range map[string]string{
		"/own":                                cookie + "Origin: http://a.localhost\r\n",
		"/?token=" + tokenFor("a", time.Hour): fromPage,
		"/program":                            "Authorization: Bearer " + tokenFor("", time.Hour) + "\r\n",
	} {
		_, got := w.openSocket(target, headers, "Set-Cookie: __Host-trunkline=x\r\nSet-Cookie: own=1\r\n")
		if cookies := strings.Join(got.Header["Set-Cookie"], ","); got.StatusCode != 101 || cookies != "own=1" {
			t.Errorf("%.8s: got %s with the cookies %q", target, got.Status, cookies)
		}
	}
}

func TestServerCannotSetTheLoginInHintsOrTrailers(t *testing.T) {
	const fields = "Set-Cookie: __Host-trunkline=x\r\nOwn: 1\r\n"
	w := newFixture(t, new(roomHosts).option)
	c := w.SendRaw("GET /" + atRoomA + "Connection: close\r\nCookie: " + cookieOf(tokenFor("a", time.Hour)) + "\r\n\r\n")
	s := w.AwaitRequest()
	s.Begin(103, wire.ResponseInterim, fields, "")
	s.Begin(200, wire.ResponseTrailers, fields, "body")
	s.Send("")
	s.Send(fields)
	all, err := io.ReadAll(c.Reader)
	if err != nil || strings.Count(string(all), "Own: 1") != 3 || strings.Contains(string(all), "__Host") {
		t.Errorf("got %q and %v", all, err)
	}
}

func TestConnectionsEndWithTheirLoginAndNoSooner(t *testing.T) {
	for name, c := range map[string]struct {
		lifetime time.Duration
		failure  error
		ends     bool
	}{
		"valid":         {time.Hour, nil, false},
		"keys outdated": {time.Hour, entrance.ErrKeysOutdated, false},
		"expired":       {2 * time.Second, nil, true},
		"key removed":   {time.Hour, errors.New("unknown key"), true},
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				hosts := new(roomHosts)
				w := newFixture(t, hosts.option)
				cookie := "Cookie: " + cookieOf(tokenFor("a", c.lifetime)) + "\r\n"
				socket, _ := w.openSocket("/", cookie, "")
				stream := w.SendRaw("GET /" + atRoomA + cookie + "\r\n")
				s := w.AwaitRequest()
				s.Begin(200, 0, "Content-Type: text/event-stream\r\n", "")
				stream.Response("GET")
				if c.failure != nil {
					hosts.failure.Store(&c.failure)
				}
				_ = socket.SetReadDeadline(time.Now().Add(25 * time.Second)) // more than one interval of pings, and less than two
				frames, _ := io.ReadAll(socket.Reader)
				if strings.Contains(string(frames), "\x11\x31Your login has ended") != c.ends { // 4401
					t.Errorf("the socket got %q", frames)
				}
				if c.ends {
					s.AwaitLeave(t)
					return
				}
				select {
				case <-s.Gone:
					t.Error("the stream has ended")
				default:
				}
			})
		})
	}
}
