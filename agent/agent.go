// Package agent makes an existing WebSocket server a backend. It opens one connection to that server for each session, and
// reconnects when the server restarts.
//
// Messages for the server wait in memory, up to 1 MiB per session and 256 MiB in total. Each session has two goroutines.
// [Agent.Run] owns them, and waits for them before returning.
package agent

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// emptyRoomTTL is how long the agent keeps a room without sessions. Clients that return earlier reach the same server.
const emptyRoomTTL = 10 * time.Minute

// Config configures an agent.
type Config struct {
	// ServerURL is the ws or wss URL of the server. The agent replaces "{room}" with the room's name.
	ServerURL string
	// ServerWait is how long a session waits for an unreachable server.
	ServerWait time.Duration
	// Binary makes all messages from SDK clients binary. By default, valid UTF-8 is sent as text.
	Binary bool
	// Backend configures the tunnel and the log.
	Backend sdk.BackendConfig
}

// Agent relays the sessions of one tunnel to one WebSocket server.
type Agent struct {
	cfg         Config
	backend     *sdk.Backend
	isSocketIO  bool
	queueBudget *semaphore.Weighted // bytes in the queues of all sessions
	warnings    rate.Sometimes
	relays      sync.WaitGroup

	activeRelays     sync.Map                  // set of *relay
	flushDeadline    atomic.Pointer[time.Time] // nil until shutdown begins
	closedAtShutdown atomic.Bool               // the flush has closed at least one session
}

// New validates cfg and returns an agent.
func New(cfg Config) (*Agent, error) {
	u, err := url.Parse(cfg.ServerURL)
	if err != nil || u.Hostname() == "" || u.Scheme != "ws" && u.Scheme != "wss" {
		return nil, fmt.Errorf("invalid server URL %.64q: use the form ws://localhost:3000/rooms/{room}", cfg.ServerURL)
	}
	if u.User != nil {
		return nil, fmt.Errorf("invalid server URL %.64q: remove the user name and password", u.Redacted())
	}
	cfg.Backend.Log = cmp.Or(cfg.Backend.Log, slog.Default())
	a := &Agent{
		cfg: cfg, isSocketIO: u.Query().Get("EIO") == "4",
		queueBudget: semaphore.NewWeighted(maxQueuedTotal), warnings: rate.Sometimes{Interval: 5 * time.Second},
	}
	a.backend, err = sdk.NewBackend(cfg.Backend, sdk.Handlers{
		NewRoom: startReleaseTimer,
		Join:    a.join,
		Message: func(_ *sdk.Room, s *sdk.Session, data []byte) { s.Data.(*relay).enqueue(data) },
		Leave: func(room *sdk.Room, s *sdk.Session) {
			s.Data.(*relay).leave()
			room.Data.(*time.Timer).Reset(emptyRoomTTL)
		},
		Gone: func(room *sdk.Room) { room.Data.(*time.Timer).Stop() },
	})
	if err != nil {
		return nil, err
	}
	return a, nil
}

// Run relays sessions until ctx is canceled, and then flushes their queues.
// It returns an error if a node permanently rejects the tunnel.
func (a *Agent) Run(ctx context.Context) error {
	defer a.relays.Wait()
	tunnelCtx, closeTunnel := context.WithCancel(context.WithoutCancel(ctx))
	defer closeTunnel()
	defer context.AfterFunc(ctx, func() {
		a.flushAll()
		closeTunnel()
	})()
	return a.backend.Run(tunnelCtx)
}

// startReleaseTimer stores a timer in room.Data that releases the room if it is empty.
func startReleaseTimer(room *sdk.Room, _ string, _ []byte) error {
	room.Data = time.AfterFunc(emptyRoomTTL, func() {
		_ = room.Do(func() { // fails only if the room is already gone
			if len(room.Sessions()) == 0 && room.Release() != nil {
				room.Data.(*time.Timer).Reset(emptyRoomTTL)
			}
		})
	})
	return nil
}

func (a *Agent) join(room *sdk.Room, s *sdk.Session) error {
	name, info := room.Name(), s.Info()
	if strings.Contains("/"+name+"/", "/../") || name == "." {
		return &sdk.CloseError{Code: wire.CodeBadRoomID, Reason: "The room name is a relative path; choose a name without . or .."}
	}
	if a.isSocketIO && s.Resumed() { // the client sent its CONNECT packets to another agent
		return errReconnectSocketIO
	}
	r := &relay{
		agent: a, session: s, queue: newQueue(a.queueBudget), left: make(chan struct{}),
		usesMarker: info.Transport == wire.AgentTransport,
		url:        strings.ReplaceAll(a.cfg.ServerURL, "{room}", strings.ReplaceAll(url.QueryEscape(name), "+", "%20")),
		header: http.Header{
			"Trunkline-User-Id":   {url.PathEscape(s.User())},
			"Trunkline-User-Name": {url.PathEscape(info.Name)},
			"Trunkline-User-Data": {url.PathEscape(string(info.Data))},
			"Trunkline-Room":      {url.PathEscape(name)},
			"Trunkline-Region":    {url.PathEscape(info.Region)},
			"X-Forwarded-For":     {info.Addr},
		},
	}
	r.ctx, r.stop = context.WithCancelCause(room.Context())
	s.Data = r
	a.activeRelays.Store(r, nil)
	a.relays.Go(r.run)
	return nil
}

// warn logs at a limited rate, because a server failure affects all sessions at once.
func (a *Agent) warn(text string, err error) {
	a.warnings.Do(func() { a.cfg.Backend.Log.Warn(text, "err", err) })
}
