// Package agent makes an existing WebSocket server a backend. It opens one connection to that server for each session, and
// reconnects either that connection or the client when the server restarts.
//
// Messages for the server wait in memory, up to 1 MiB per session and 256 MiB in total. Each session has two goroutines.
// [Agent.Run] owns them, and waits for them before returning.
package agent

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/trunkline-edge/trunkline/internal/loglimit"
	"github.com/trunkline-edge/trunkline/internal/wsdial"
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
	// Reconnect closes clients with code 1012 when their server or agent has changed, so that they repeat their handshake.
	// By default, clients stay connected.
	Reconnect bool
	// Binary makes all messages from SDK clients binary. By default, valid UTF-8 is sent as text.
	Binary bool
	// Backend configures the tunnel and the log.
	Backend sdk.BackendConfig
}

// Agent relays the sessions of one tunnel to one WebSocket server.
type Agent struct {
	cfg            Config
	backend        *sdk.Backend
	server         *serverHealth
	engineIO       string              // the URL's parameter EIO, which is empty unless the server uses Socket.IO
	queueBudget    *semaphore.Weighted // bytes in the queues of all sessions
	outages        outages
	slowHandshake  time.Duration // how long the server may take to answer, before it counts as down
	warnings       *loglimit.Logger
	silenceWarning *loglimit.Logger
	goroutines     sync.WaitGroup

	activeRelays sync.Map      // set of *relay
	moveRequests sync.Map      // maps a *sdk.Room to the channel on which prepareMove interrupts awaitServer
	stopping     chan struct{} // closed when shutdown begins
}

// New validates cfg and returns an agent.
func New(cfg Config) (*Agent, error) {
	u, err := parseServerURL(cfg.ServerURL)
	if err != nil {
		return nil, err
	}
	cfg.Backend.Log = cmp.Or(cfg.Backend.Log, slog.Default())
	a := &Agent{
		cfg: cfg, engineIO: u.Query().Get("EIO"), queueBudget: semaphore.NewWeighted(maxQueuedTotal), stopping: make(chan struct{}),
		slowHandshake: serverTimeout, warnings: loglimit.New(cfg.Backend.Log, 5*time.Second), silenceWarning: loglimit.New(cfg.Backend.Log, time.Minute),
	}
	a.server = newServerHealth(wsdial.Addr(u), a.reportHealth)
	a.backend, err = sdk.NewBackend(cfg.Backend, sdk.Handlers{
		NewRoom: startReleaseTimer,
		Join:    a.join,
		Message: func(_ *sdk.Room, s *sdk.Session, data []byte) { s.Data.(*relay).enqueue(data) },
		Leave: func(room *sdk.Room, s *sdk.Session) {
			s.Data.(*relay).leave()
			room.Data.(*time.Timer).Reset(emptyRoomTTL)
		},
		Moving: a.prepareMove,
		Gone:   func(room *sdk.Room) { room.Data.(*time.Timer).Stop() },
	})
	if err != nil {
		return nil, err
	}
	return a, nil
}

// Run relays sessions until ctx is canceled, and then flushes their queues.
// It returns an error if a node permanently rejects the tunnel.
func (a *Agent) Run(ctx context.Context) error {
	defer a.goroutines.Wait()
	tunnelCtx, closeTunnel := context.WithCancel(context.WithoutCancel(ctx))
	defer closeTunnel()
	defer context.AfterFunc(ctx, func() {
		a.flushAll()
		closeTunnel()
	})()
	a.goroutines.Go(func() { a.server.run(tunnelCtx) })
	return a.backend.Run(tunnelCtx)
}

func (a *Agent) reportHealth(health sdk.Health) {
	a.backend.SetHealth(health)
	switch health {
	case sdk.Healthy:
		a.cfg.Backend.Log.Info("taking new rooms again")
	case sdk.Failed:
		a.cfg.Backend.Log.Warn("the WebSocket server is down; its rooms move if another agent can take them")
	}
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
	isPlain := info.Transport == wire.AgentTransport
	switch { // a resumed client has sent its handshake to another server, and only an SDK client learns of the move
	case s.Resumed() && a.engineIO != "":
		return errReconnectSocketIO
	case s.Resumed() && a.cfg.Reconnect && isPlain:
		return errRoomMoved
	}
	target, err := roomURL(a.cfg.ServerURL, name)
	if err != nil {
		return err
	}
	r := &relay{
		agent: a, session: s, url: target, queue: newQueue(a.queueBudget), left: make(chan struct{}),
		responded: make(chan struct{}, 1), keepAlives: make(chan message, 1),
		usesMarker: isPlain, usesControl: isPlain && info.Version == wire.AgentControlVersion,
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
	a.goroutines.Go(r.run)
	if len(room.Sessions()) == 1 && !a.awaitServer(room, r) {
		return nil
	}
	if r.usesControl {
		mode := wire.AgentKeeps
		if a.cfg.Reconnect || a.engineIO != "" { // no other agent can continue a Socket.IO session
			mode = wire.AgentReconnects
		}
		_ = s.Send(wire.AppendAgentControl(nil, wire.AgentHello, []byte{byte(mode)})) // fails only if the session has ended
	}
	return nil
}

// warn logs at a limited rate, because a server failure affects all sessions at once.
func (a *Agent) warn(text string, err error) {
	a.warnings.Log(slog.LevelWarn, "server", text, "err", err)
}

func (a *Agent) warnOfSilence() {
	a.silenceWarning.Warn("the server has sent nothing to a client that stayed connected through a restart; " +
		"if clients begin with a handshake, a login or a subscription, start the agent with --on-restart reconnect")
}
