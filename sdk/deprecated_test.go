package sdk

import (
	"context"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestDeprecatedBackendFieldsTakeEffect(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n, j := newTunnelNode(t), newEventLog()
		b, _ := runBackend(t, BackendConfig{Addrs: []string{n.addr()}, Plain: true, StoreID: "store-1"}, Handlers{
			NewState: func(s *State, user string, data []byte) error {
				j.record("new %v %s %s", s.ID(), user, data)
				return nil
			},
			Join: func(s *State, who *Session) error {
				j.record("join %v %v beside %d", who.State().ID(), who.Stream() == clientID(1), len(s.Sessions()))
				return nil
			},
		})
		a := n.nextTunnel(t)
		if a.reg.BackendName != "store-1" {
			t.Errorf("the backend registered as %q", a.reg.BackendName)
		}
		a.Downlink(5, 9).New(wire.Creator{User: "alice"}, []byte("map"))
		a.Flush()
		j.expect(t, "new 5 alice map")

		// A room that was not created here is loaded empty, without a call to NewState.
		a.Downlink(6, 9).Open(&tunnel.Session{Channel: 1, User: "bob", Client: clientID(1), Next: 1})
		a.Flush()
		j.expect(t, "join 6 true beside 0")
		if b.States() != 2 {
			t.Errorf("States() = %d, want 2", b.States())
		}
	})
}

func TestDeprecatedStateIsAnID(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := newFakeNode(t, false)
		c, err := NewClient(ClientConfig{Addrs: []string{n.addr()}, App: testApp, State: "00AB", Token: "a-token", Dial: memnet.DialFunc(t)})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- c.Run(ctx) }()
		defer func() { cancel(); <-ended }()
		if room := string(n.nextClient(t).body.Room); room != "ab" {
			t.Errorf("the client asks for the room %q, want ab", room)
		}
	})
}

func TestDeprecatedFieldsMustNotContradictTheirSuccessors(t *testing.T) {
	backend := func(cfg BackendConfig, h Handlers) error {
		cfg.Addrs, cfg.Secret = []string{refusingAddr}, "s3cr3t"
		_, err := NewBackend(cfg, h)
		return err
	}
	client := func(cfg ClientConfig) error {
		cfg.Addrs, cfg.App = []string{"ws://" + refusingAddr}, testApp
		_, err := NewClient(cfg)
		return err
	}
	create := func(*Room, string, []byte) error { return nil }
	for want, err := range map[string]error{
		"remove StoreID":                   backend(BackendConfig{StoreID: "a", BackendName: "b"}, Handlers{}),
		"remove NewState":                  backend(BackendConfig{}, Handlers{NewState: create, NewRoom: create}),
		"remove State":                     client(ClientConfig{State: "a", Room: "b"}),
		"use ClientConfig.Room for a name": client(ClientConfig{State: "a name"}),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}
