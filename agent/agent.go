// Package agent makes an existing WebSocket or HTTP server a backend. It opens one connection to that server for each session,
// and reconnects either that connection or the client when the server restarts. HTTP requests pass through a reverse proxy.
// With a [ProcessConfig], the agent starts such a server for each room.
//
// Messages for the server wait in memory, up to 1 MiB per session and 256 MiB in total. Each session has two goroutines.
// [Agent.Run] owns them, and waits for them before returning.
package agent

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/trunkline-edge/trunkline/internal/loglimit"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// Config configures an agent.
type Config struct {
	// ServerURL is the ws, wss, http or https URL of the server. The agent replaces "{room}" with the room's name.
	ServerURL string
	// ServerWait is how long a session or a request waits for an unreachable server.
	ServerWait time.Duration
	// HangWait is how long a server may answer nothing before its rooms move, which ends its requests. The minimum is about
	// 6 seconds. By default the server has a minute, or the nodes' --request-timeout while it owes the response to a request.
	HangWait time.Duration
	// Reconnect closes clients with code 1012 when their server or agent has changed, so that they repeat their handshake.
	// That is the default at /room/ and at an app's own host.
	Reconnect bool
	// Keep leaves clients connected instead. That is the default at /agent/ and for SDK clients.
	Keep bool
	// Binary makes all messages from SDK clients binary. By default, valid UTF-8 is sent as text.
	Binary bool
	// Process, if set, gives each room a server process of its own.
	Process *ProcessConfig
	// Backend configures the tunnel and the log.
	Backend sdk.BackendConfig
}

// Agent relays the sessions and requests of one tunnel to one server, or to a process for each room.
type Agent struct {
	cfg            Config
	backend        *sdk.Backend
	shared         *upstream // the server of all rooms; nil with a launcher
	launcher       *launcher // nil without Config.Process
	engineIO       string    // the URL's parameter EIO, which is empty unless the server uses Socket.IO
	pinned         []string  // see pathMap
	buffers        copyBuffers
	queueBudget    *semaphore.Weighted // bytes in the queues of all sessions
	outages        outages
	slowHandshake  time.Duration // how long the server may take to answer, before it counts as down
	warnings       *loglimit.Logger
	silenceWarning *loglimit.Logger
	goroutines     sync.WaitGroup

	activeRelays sync.Map      // set of *relay
	moveRequests sync.Map      // maps a *sdk.Room to the channel on which prepareMove interrupts awaitServer
	stopping     chan struct{} // closed when shutdown begins
	flushing     chan struct{} // closed when shutdown has waited for the requests, and the sessions stop too
}

// New validates cfg and returns an agent.
func New(cfg Config) (*Agent, error) {
	cfg.Backend.Log, cfg.Backend.ManualUpgrade = cmp.Or(cfg.Backend.Log, slog.Default()), true
	var processes *launcher
	if cfg.Process != nil {
		var err error
		if processes, err = newLauncher(cfg); err != nil {
			return nil, err
		}
		cfg.ServerURL = withPort(cfg.ServerURL, "0") // relays and exchanges replace the port
		cfg.Reconnect = cfg.Reconnect || !cfg.Keep
		cfg.Backend.Capacity, cfg.Backend.Load = cfg.Process.MaxRooms, processes.limits.load
	}
	return newAgent(cfg, processes)
}

func newAgent(cfg Config, processes *launcher) (*Agent, error) {
	u, err := parseServerURL(cfg.ServerURL)
	if err != nil {
		return nil, err
	}
	if cfg.Reconnect && cfg.Keep {
		return nil, errors.New("agent: Config.Reconnect and Config.Keep are both set; choose one")
	}
	cfg.Backend.Proxy = cfg.Backend.Store == nil
	a := &Agent{
		cfg: cfg, engineIO: u.Query().Get("EIO"), pinned: pinnedParameters(u), launcher: processes,
		queueBudget: semaphore.NewWeighted(maxQueuedTotal), stopping: make(chan struct{}), flushing: make(chan struct{}),
		slowHandshake: serverTimeout,
		warnings:      loglimit.New(cfg.Backend.Log, 5*time.Second), silenceWarning: loglimit.New(cfg.Backend.Log, time.Minute),
	}
	if processes == nil {
		a.shared = newUpstream(cfg.ServerURL, u, a.reportHealth, a.reportHang)
		a.shared.health.stopTime = cmp.Or(cfg.Backend.FinishWithin, tunnel.DefaultFinishTime)
		a.shared.hang.patience.fixed = cfg.HangWait
	}
	a.backend, err = sdk.NewBackend(cfg.Backend, sdk.Handlers{
		NewRoom: a.openRoom,
		Join:    a.join,
		Message: func(_ *sdk.Room, s *sdk.Session, data []byte) { s.Data.(*relay).enqueue(data) },
		Leave:   func(_ *sdk.Room, s *sdk.Session) { s.Data.(*relay).leave(s.CloseStatus()) },
		Request: a.request,
		Moving:  a.prepareMove,
		Gone:    closeRoom,
	})
	if err != nil {
		return nil, err
	}
	return a, nil
}

// Run relays sessions until ctx is canceled. It then lets requests finish within Backend.FinishWithin, and flushes the sessions' queues.
// With Config.Process, it lets the rooms finish instead of the requests, and gives them up only after their processes have exited.
// It returns an error if a node permanently rejects the tunnel.
func (a *Agent) Run(ctx context.Context) error {
	if a.launcher != nil {
		defer a.launcher.running.Wait()
	} else {
		defer a.shared.transport.CloseIdleConnections()
	}
	defer a.goroutines.Wait()
	tunnelCtx, closeTunnel := context.WithCancel(context.WithoutCancel(ctx))
	defer closeTunnel()
	defer context.AfterFunc(ctx, func() {
		a.finishWork(tunnelCtx)
		close(a.flushing)
		a.flushAll()
		if a.launcher != nil {
			a.launcher.stopAll() // while the tunnel still holds their rooms
		}
		closeTunnel()
	})()
	if a.launcher != nil {
		a.goroutines.Go(func() { a.launcher.watch(tunnelCtx, a.backend) })
	} else {
		a.goroutines.Go(func() { a.shared.watch(tunnelCtx) })
	}
	return a.backend.Run(tunnelCtx)
}

// finishWork waits for the requests, or for the rooms' matches. With those, it must not call FinishRequests, because the node would
// then move rooms, and a move cuts their processes' StopTimeout short.
func (a *Agent) finishWork(ctx context.Context) {
	if a.launcher != nil {
		a.launcher.finish(ctx)
		close(a.stopping)
		return
	}
	close(a.stopping)
	a.backend.FinishRequests()
}

func (a *Agent) reportHealth(health sdk.Health) {
	a.backend.SetHealth(health)
	switch health {
	case sdk.Healthy:
		a.cfg.Backend.Log.Info("taking new rooms again")
	case sdk.Failed:
		a.cfg.Backend.Log.Warn("the server is down or hangs; its rooms move if another agent can take them")
	}
}

func (a *Agent) reportHang(health sdk.Health) {
	if a.shared.health.setHang(health) {
		a.cfg.Backend.Log.Warn("the server accepts connections but does not answer, so new rooms go to other agents; check the server")
	}
}

func (a *Agent) join(room *sdk.Room, s *sdk.Session) error {
	r, err := a.newRelay(room, s)
	switch { // a resumed client has sent its handshake to another server, and only an SDK client learns of the move
	case err != nil:
		return err
	case s.Resumed() && r.engineIO != "":
		return errReconnectSocketIO
	case s.Resumed() && r.reconnects && r.usesMarker:
		return errRoomMoved
	}
	useOf(room).begin()
	if a.launcher != nil {
		if r.match, err = a.launcher.enter(room, starterOf(s.User(), s.Info().Addr, r.upgrade.flags), nil); err != nil {
			return a.refuseJoin(room, err)
		}
	}
	isPending := r.upgrade.isPending // such a client sends no message before the server has responded
	r.ctx, r.stop = context.WithCancelCause(room.Context())
	s.Data = r
	a.activeRelays.Store(r, nil)
	a.goroutines.Go(r.run)
	if !isPending && (r.match != nil || len(room.Sessions()) > 1 || a.awaitServer(room, r)) {
		r.sendHello()
	}
	return nil
}

// refuseJoin returns the result of Join for a session that gets no process.
func (a *Agent) refuseJoin(room *sdk.Room, err error) error {
	defer useOf(room).endRefused()
	if a.launcher.sendsElsewhere(room, err) {
		return nil // no further handler runs for the session, which follows its room
	}
	return err
}

func (a *Agent) newRelay(room *sdk.Room, s *sdk.Session) (*relay, error) {
	info := s.Info()
	isPlain := info.Transport == wire.AgentTransport
	target, err := a.serverURL(room)
	if err != nil {
		return nil, err
	}
	r := &relay{
		agent: a, server: a.shared, session: s, url: target, header: http.Header{}, queue: newQueue(a.queueBudget), left: make(chan struct{}),
		responded: make(chan struct{}, 1), keepAlives: make(chan message, 1), reconnects: a.cfg.Reconnect, engineIO: a.engineIO,
		usesMarker: isPlain, usesControl: isPlain && info.Version == wire.AgentControlVersion,
	}
	if req := s.Request(); req != nil {
		r.forwardUpgrade(req)
	}
	if r.upgrade.paths != nil {
		r.reconnects, r.engineIO = !a.cfg.Keep, ""
	}
	describeCaller(r.header, room, s.User(), info, r.upgrade.flags)
	return r, nil
}

// warn logs at a limited rate, because a server failure affects all sessions at once.
func (a *Agent) warn(text string, err error) {
	a.warnings.Log(slog.LevelWarn, "server", text, "err", err)
}

func (a *Agent) warnOfSilence() {
	a.silenceWarning.Warn("the server has sent nothing to a client that stayed connected through a restart; " +
		"if clients begin with a handshake, a login or a subscription, start the agent with --on-restart reconnect")
}
