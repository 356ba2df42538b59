package client

import (
	"errors"
	"net/netip"
	"testing"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

const reasonWrongRoom = "The token is for another room"

// roomTokenAuth accepts two tokens of one user, each bound to a different room.
type roomTokenAuth struct{}

func (roomTokenAuth) Verify(token []byte) (entrance.Claims, error) {
	switch string(token) {
	case "for abc":
		return entrance.Claims{App: testApp, User: "ann", Room: "abc"}, nil
	case "for def":
		return entrance.Claims{App: testApp, User: "ann", Room: "def"}, nil
	}
	return entrance.Claims{}, errors.New("bad token")
}

type outdatedAuth struct{}

func (outdatedAuth) Verify([]byte) (entrance.Claims, error) {
	return entrance.Claims{}, entrance.ErrKeysOutdated
}

// Rule 21.2: A node without a lease asks a joining client to retry if the token's key is unknown. A node with a lease waits 3 s
// for the key, and then rejects the token. HTTP requests and tokens in URLs are rejected in both cases.
func TestNodeWithOutdatedKeysAsksTheClientToRetry(t *testing.T) {
	w := newFixture(t, func(_ *Config, d *Deps, _ *fakeRouter) { d.Auth = outdatedAuth{} })
	c := w.dial("/connect/" + testApp.String())
	c.send(0x82, `{"stateId":"abc","token":"from a new node"}`)
	c.expectClose(wire.CodeTryLater)
}

type loginOffAuth struct{}

func (loginOffAuth) Verify(token []byte) (entrance.Claims, error) {
	if string(token) == goodToken {
		return entrance.Claims{App: testApp, User: "ann"}, nil
	}
	return entrance.Claims{}, entrance.ErrLoginOff
}

func TestOnlyAClientThatHasJoinedWaitsForItsLoginMethod(t *testing.T) {
	w := newFixture(t, func(_ *Config, d *Deps, _ *fakeRouter) { d.Auth = loginOffAuth{} })
	connect := func(flags wire.Flags, token string, more []byte) *nativeClient {
		conn := w.DialRaw(w.TCP)
		body := wire.ConnectBody{App: testApp, Client: wire.ClientID{1}, Next: 1, Room: []byte("abc"), Token: []byte(token)}
		_, err := conn.Write(append(connectFrame(flags, body), more...))
		testenv.Check(t, err)
		return &nativeClient{t: t, r: conn}
	}
	reason := string(entrance.ErrLoginOff)

	if got := connect(0, "off", nil).readClose(); got != (closeInfo{wire.CodeBadToken, reason}) {
		t.Errorf("a first join got %v", got)
	}
	if got := connect(wire.Resumed, "off", nil).readClose(); got != (closeInfo{wire.CodeTryLater, reason}) {
		t.Errorf("a rejoin got %v", got)
	}

	joined := connect(0, goodToken, wire.AppendFrame(nil, &wire.Frame{Type: wire.Token, Payload: []byte("off")}))
	joined.readHello()
	if f := joined.readFrame(); f.Type != wire.Connected {
		t.Fatalf("got %v, want Connected", f.Type)
	}
	if f := joined.readFrame(); f.Type != wire.Close || f.Code != wire.CodeTryLater {
		t.Errorf("a renewal got %v with code %d", f.Type, f.Code)
	}
}

func TestTokenForOneRoom(t *testing.T) {
	w := newFixture(t, func(c *Config, d *Deps, _ *fakeRouter) {
		c.PlainFrom = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
		d.Auth = roomTokenAuth{}
	})
	c := w.dial("/connect/" + testApp.String())
	c.send(0x82, `{"stateId":"abc","token":"for abc"}`)
	c.expect(0x82, "")
	if s := w.awaitSession(); s.Join.Room.String() != "abc" {
		t.Errorf("joined %v", s.Join.Room)
	}

	c = w.dial("/connect/" + testApp.String())
	c.send(0x82, `{"stateId":"abc","token":"for def"}`)
	if reason := c.expectClose(wire.CodeBadToken); reason != reasonWrongRoom {
		t.Errorf("closed with %q", reason)
	}

	c = w.dial("/" + testApp.String())
	c.send(0x81, "for abc")
	c.send(0x82, "init") // asks to create a room
	if reason := c.expectClose(wire.CodeBadToken); reason != reasonWrongRoom {
		t.Errorf("closed with %q", reason)
	}
}

// A token for another room cannot extend a session.
func TestNewTokenForAnotherRoom(t *testing.T) {
	w := newFixture(t, func(c *Config, d *Deps, _ *fakeRouter) {
		c.PlainFrom = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
		d.Auth = roomTokenAuth{}
	})
	c := w.DialRaw(w.TCP)
	_, _ = c.Write(connectFrame(0, wire.ConnectBody{Room: []byte("abc"), Token: []byte("for abc")}))
	n := &nativeClient{t: t, r: c}
	n.readHello()
	n.readFrame()
	s := w.awaitSession()
	_, _ = c.Write(wire.AppendFrame(nil, &wire.Frame{Type: wire.Token, Payload: []byte("for def")}))
	if f := n.readFrame(); f.Type != wire.Close || f.Code != wire.CodeBadToken {
		t.Errorf("got %v %d", f.Type, f.Code)
	}
	s.AwaitLeave(t)
}

// A ban spares the app's servers, so a session must lose that status with its claim.
func TestNewTokenWithoutTheServerClaimEndsTheConnection(t *testing.T) {
	w := newFixture(t, func(c *Config, _ *Deps, _ *fakeRouter) {
		c.PlainFrom = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	})
	c := w.DialRaw(w.TCP)
	_, _ = c.Write(connectFrame(0, wire.ConnectBody{Room: []byte("abc"), Token: []byte("server.a.b")}))
	n := &nativeClient{t: t, r: c}
	n.readHello()
	n.readFrame()
	w.awaitSession()
	_, _ = c.Write(wire.AppendFrame(nil, &wire.Frame{Type: wire.Token, Payload: []byte("good.server.b")}))
	if f := n.readFrame(); f.Type != wire.Close || f.Code != wire.CodeGoingAway {
		t.Errorf("got %v %d", f.Type, f.Code)
	}
}
