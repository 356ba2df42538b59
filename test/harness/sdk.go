package harness

import (
	"context"
	"fmt"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/memnet"
)

// SDKBackend is a native backend that runs inside the test process.
type SDKBackend struct {
	Attached eventlog.Log[string] // the address of each new tunnel
	Stop     func()
}

// StartBackend starts a backend with the given handlers and waits until it attaches. The backend tries addrs in order. If
// handlers sets neither Load nor NewRoom, the backend accepts every room.
func (a App) StartBackend(t *testing.T, handlers sdk.Handlers, addrs ...string) *SDKBackend {
	t.Helper()
	return a.StartVersionedBackend(t, "", handlers, addrs...)
}

// StartVersionedBackend is like StartBackend, but the backend states a version.
func (a App) StartVersionedBackend(t *testing.T, version string, handlers sdk.Handlers, addrs ...string) *SDKBackend {
	t.Helper()
	if handlers.Load == nil && handlers.NewRoom == nil {
		handlers.Load = func(*sdk.Room) error { return nil }
	}
	b := new(SDKBackend)
	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: addrs, InOrder: true, Plain: true, Secret: sdk.Secret(a.Secret), Version: version, OnAttached: b.Attached.Add, NoStore: true,
		Login: Guests,
	}, handlers)
	Check(t, err)
	b.Stop = Go(t, func(ctx context.Context) {
		if err := backend.Run(ctx); err != nil && ctx.Err() == nil {
			t.Errorf("run backend: %v", err)
		}
	})
	WaitNext(t, "the backend to attach", &b.Attached)
	return b
}

// Client is an SDK client that runs inside the test process. If the client fails, Connects, Messages and Gaps are closed
// with its error.
type Client struct {
	*sdk.Client
	Connects eventlog.Log[sdk.Connected]
	Messages eventlog.Log[string]
	Gaps     eventlog.Log[sdk.Gap]
	Stop     func()
}

// Connect starts a client and returns without waiting for it to connect. The client records connections, messages and gaps,
// unless cfg sets the corresponding callback.
func (a App) Connect(t *testing.T, cfg sdk.ClientConfig) *Client {
	t.Helper()
	c := new(Client)
	cfg.App = a.ID
	if cfg.Dial == nil {
		cfg.Dial = memnet.DialFunc(t)
	}
	if cfg.OnConnected == nil {
		cfg.OnConnected = c.Connects.Add
	}
	if cfg.OnMessage == nil {
		cfg.OnMessage = func(data []byte) { c.Messages.Add(string(data)) }
	}
	if cfg.OnGap == nil {
		cfg.OnGap = c.Gaps.Add
	}
	var err error
	c.Client, err = sdk.NewClient(cfg)
	Check(t, err)
	c.Stop = Go(t, func(ctx context.Context) {
		if err := c.Run(ctx); err != nil {
			c.Connects.Close(err)
			c.Messages.Close(err)
			c.Gaps.Close(err)
		}
	})
	return c
}

// SendText sends text as one message, and fails the test on error.
func (c *Client) SendText(t *testing.T, text string) {
	t.Helper()
	Check(t, c.Send([]byte(text)))
}

// Expect waits for the next message and fails the test unless it equals want.
func (c *Client) Expect(t *testing.T, want string) {
	t.Helper()
	if got := WaitNext(t, fmt.Sprintf("message %.40q", want), &c.Messages); got != want {
		t.Fatalf("received %.80q, want %.80q", got, want)
	}
}
