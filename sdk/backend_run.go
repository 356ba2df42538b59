package sdk

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/homing"
	"github.com/trunkline-edge/trunkline/internal/lease"
	"github.com/trunkline-edge/trunkline/internal/loglimit"
	"github.com/trunkline-edge/trunkline/internal/usertext"
	"github.com/trunkline-edge/trunkline/sdk/internal/commit"
	"github.com/trunkline-edge/trunkline/sdk/internal/dial"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// maxMessage is the default and the upper bound for MaxMessage.
	maxMessage = 15 << 20
	// writeTimeout is the time after which a stalled write closes the connection.
	writeTimeout = 10 * time.Second
	// dialTimeout limits the total time for a client's dial and handshake. It is also the upper bound for a backend's dial
	// timeout.
	dialTimeout = 10 * time.Second
	// initialDialTimeout is the timeout of a backend's first dial. The timeout for dialing plus registering is twice this
	// value. It must stay below 7.5 seconds, the time after a node failure at which a backend loses its rooms.
	initialDialTimeout = 3 * time.Second
	defaultRejoinWait  = 10 * time.Second
)

// Backend hosts rooms of one app. Create one with [NewBackend].
type Backend struct {
	cfg          BackendConfig
	handlers     Handlers
	tunnelConfig tunnel.Config
	reg          tunnel.Registration
	secret       secretSearch
	nodes        dial.Nodes[net.Conn]
	region       backendRegion
	homeBackoff  homing.Backoff
	addrs        map[string]tunnel.Address // cfg.Addrs, parsed
	dialer       *tunnel.Dialer
	store        *commit.StoreMonitor // nil without BackendConfig.Store
	graceWarning sync.Once
	fittedGrace  atomic.Int64 // see nextGrace
	stalls       stalls
	unsavable    unsavableRooms
	warnings     *loglimit.Logger // about requests
	uploads      uploadBudget

	lease           lease.Deadline // handlers start only while it is valid
	sampledLoad     atomic.Uint32  // the last result of BackendConfig.Load, in permille
	health          atomic.Uint32
	messagesStopped atomic.Bool
	attached        atomic.Pointer[attachment] // nil without a tunnel
	sessions        atomic.Int64
	busyRooms       atomic.Int64 // number of rooms with running handlers
	wg              sync.WaitGroup
	handoff         chan *Room // passes a room to an idle worker
	idleWorkers     atomic.Int64
	stopped         chan struct{} // closed when Run returns, to stop idle workers

	mu           sync.Mutex
	rooms        map[wire.RoomID]*Room
	closingRooms map[wire.RoomID]<-chan struct{} // Room.finished channels of removed rooms whose handlers are still running
}

// NewBackend validates the configuration and returns a backend. Call [Backend.Run] to attach it to a node.
func NewBackend(cfg BackendConfig, h Handlers) (*Backend, error) {
	if err := cfg.applyDeprecated(&h); err != nil {
		return nil, err
	}
	cfg.Addrs = usertext.List(cfg.Addrs)
	if len(cfg.Addrs) == 0 {
		return nil, errors.New("sdk: BackendConfig.Addrs is empty; add a node's tunnel address, such as localhost:7147")
	}
	addrs, err := parseNodeAddrs(cfg.Addrs)
	if err != nil {
		return nil, err
	}
	secrets := readSecret(cfg.Secret, cfg.ExactSecret)
	if len(secrets) == 0 {
		return nil, errors.New("sdk: BackendConfig.Secret is empty, or has only white space; set it to the app's secret")
	}
	if cfg.Capacity < 0 {
		return nil, fmt.Errorf("sdk: BackendConfig.Capacity must not be negative, got %d", cfg.Capacity)
	}
	if cfg.MaxMessage < 0 || cfg.MaxMessage > maxMessage {
		return nil, fmt.Errorf("sdk: BackendConfig.MaxMessage must be between 0 and 15 MiB, got %d bytes", cfg.MaxMessage)
	}
	if cfg.Keep < 0 || cfg.Keep > maxKeep {
		return nil, fmt.Errorf("sdk: BackendConfig.Keep must be between 0 and 32 MiB, got %d bytes", cfg.Keep)
	}
	if cfg.Proxy && cfg.Store != nil {
		return nil, errors.New("sdk: BackendConfig.Proxy and BackendConfig.Store are both set; a proxy has no rooms to store, so remove one")
	}
	if err := cfg.checkStoreOptions(&h); err != nil {
		return nil, err
	}
	if err := checkGrace(cfg.Grace); err != nil {
		return nil, err
	}
	if cfg.ManualUpgrade && cfg.MaxMessage == 0 {
		cfg.MaxMessage = maxMessage + 1 // a proxy's binary messages end with wire.BinaryMarker
	}
	cfg.FinishWithin = cmp.Or(cfg.FinishWithin, tunnel.DefaultFinishTime)
	if cfg.FinishWithin < time.Millisecond || cfg.FinishWithin > tunnel.MaxFinishTime {
		return nil, fmt.Errorf("sdk: BackendConfig.FinishWithin must be between 1 ms and 1 hour, got %v", cfg.FinishWithin)
	}
	cfg.MaxMessage = cmp.Or(cfg.MaxMessage, maxMessage)
	cfg.Keep = cmp.Or(cfg.Keep, defaultKeep)
	if cfg.RejoinWait <= 0 {
		cfg.RejoinWait = defaultRejoinWait
	}
	cfg.Log = cmp.Or(cfg.Log, slog.Default())
	b := &Backend{
		cfg: cfg, handlers: h, secret: newSecretSearch(cfg.Secret, secrets), tunnelConfig: tunnel.Default(),
		rooms: make(map[wire.RoomID]*Room), closingRooms: make(map[wire.RoomID]<-chan struct{}),
	}
	if cfg.Store != nil {
		b.store = commit.NewStoreMonitor(cfg.Store, cfg.Log)
	}
	b.region = backendRegion{configured: cfg.Region != "", name: cfg.Region}
	b.warnings = loglimit.New(cfg.Log, loglimit.Interval)
	b.handoff, b.nodes.Connect = make(chan *Room), b.dial
	b.tunnelConfig.Log, b.tunnelConfig.MaxMessage = cfg.Log, cfg.MaxMessage
	b.reg = tunnel.Registration{
		Kind: tunnel.Native, Secret: secrets[0], BackendName: cfg.BackendName, Version: cfg.Version,
		Capacity: uint32(cfg.Capacity), SavesRooms: h.Save != nil, Grace: cfg.Grace, IsProxy: cfg.Proxy,
	}
	if cfg.Login != nil {
		b.reg.Login, _ = json.Marshal(cfg.Login) // cannot fail for strings
	}
	rand.Read(b.reg.Incarnation[:])
	b.reg.BackendName = cmp.Or(b.reg.BackendName, hex.EncodeToString(b.reg.Incarnation[:]))
	b.addrs, b.dialer = addrs, tunnel.NewDialer(dial.TLSOrDefault(cfg.TLS, cfg.RootCAs), cfg.Plain, writeTimeout, b.tunnelConfig)
	return b, nil
}

// Run attaches the backend to a node and reconnects whenever the tunnel closes. When ctx is canceled, Run calls
// [Backend.FinishRequests], closes the tunnel, calls Handlers.Gone for each room, waits for all handlers and returns nil. Run returns an
// error if BackendConfig.Store is unusable at the start, or if the node permanently rejects the backend.
func (b *Backend) Run(ctx context.Context) error {
	if err := b.checkStore(ctx); ctx.Err() != nil {
		return nil
	} else if err != nil {
		return err
	}
	serving, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	defer context.AfterFunc(ctx, func() {
		b.FinishRequests()
		stop()
	})()
	return b.run(serving)
}

// run keeps the backend attached until ctx ends.
func (b *Backend) run(ctx context.Context) error {
	b.stopped = make(chan struct{}) // safe to replace, because the workers of any earlier Run have exited
	defer b.wg.Wait()
	defer b.evictAll()
	defer close(b.stopped)
	defer b.nodes.Stop()
	if b.cfg.Load != nil {
		b.wg.Go(b.sampleLoad)
	}
	if b.store != nil {
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		b.wg.Go(func() { b.store.Run(ctx, b.Rooms) })
	}
	retry, logged := newBackoff(b.cfg.Addrs, b.cfg.InOrder), loglimit.Limiter{Interval: failureLogInterval}
	for {
		retry.urgent = b.Rooms() > 0
		addr, wait := retry.next()
		if !chans.Sleep(ctx, wait) {
			return nil
		}
		attached, err := b.attach(ctx, addr, retry)
		if ctx.Err() != nil {
			return nil
		}
		if b.secret.advance(err) {
			continue
		}
		if isPermanentRejection(err) {
			return fmt.Errorf("attach to %s: %w", addr, b.addConfigHint(addr, err))
		}
		if attached {
			retry.Reset()
			logged.Reset()
		} else if logged.Allow("connect", addr) {
			b.cfg.Log.Warn("cannot attach to "+addr+", retrying", "err", b.addConfigHint(addr, err))
		}
	}
}

// isPermanentRejection reports whether err forbids a retry. CodeTakenOver does not: a slow node can commit an earlier
// registration of this process, and that registration then replaces the current tunnel.
func isPermanentRejection(err error) bool {
	code, ok := errors.AsType[*tunnel.CodeError](err)
	return ok && code.Code >= wire.CodeVersion && code.Code.Reconnect() == wire.ReconnectNever && code.Code != wire.CodeTakenOver
}

// addConfigHint adds a hint to a connection error that is probably caused by the configuration.
func (b *Backend) addConfigHint(addr string, err error) error {
	var code *tunnel.CodeError
	var failed *net.OpError
	var record tls.RecordHeaderError
	switch {
	case errors.As(err, &code) && code.Code == wire.CodeUnknownApp:
		return fmt.Errorf("no app has this secret: %w; check BackendConfig.Secret, or create an app with 'trunkline apps create'", err)
	case errors.As(err, &code) && code.Code != wire.CodeProtocol, errors.As(err, &failed) && failed.Op == "dial",
		errors.Is(err, context.DeadlineExceeded):
	case b.addrs[addr].WebSocket != nil:
		if errors.As(err, &record) {
			return fmt.Errorf("%w; check the port, or use ws:// if it has no TLS", err)
		}
	case !b.cfg.Plain && (errors.As(err, &record) || errors.Is(err, io.EOF)):
		return fmt.Errorf("open tunnel with TLS: %w; check the port (default 7147), or set Plain: true if the node does not use TLS", err)
	case b.cfg.Plain:
		return fmt.Errorf("open tunnel without TLS: %w; check the port (default 7147), or unset Plain if the node uses TLS", err)
	}
	return dial.AddCertHint(err)
}

// attach dials addr and serves the tunnel and its replacements until the last one ends. attached reports whether the node
// accepted the registration.
func (b *Backend) attach(ctx context.Context, addr string, retry *backoff) (attached bool, err error) {
	next, err := b.register(ctx, addr, retry, func(net.Conn) error { return nil })
	for attached = err == nil; next != nil; {
		next, err = b.serve(ctx, next, retry)
	}
	return attached, err
}

// register dials addr and registers the backend. It calls onConnected before it sends the registration.
func (b *Backend) register(ctx context.Context, addr string, retry *backoff, onConnected func(net.Conn) error) (*registered, error) {
	dialCtx, cancel := context.WithTimeout(ctx, 2*retry.timeout)
	defer cancel()
	connectCtx, connected := context.WithTimeout(dialCtx, retry.timeout)
	d := b.nodes.Dial(connectCtx, addr)
	connected()
	retry.recordDial(d.Err)
	if d.Err != nil {
		return nil, d.Err
	}
	nc := d.Conn
	if err := onConnected(nc); err != nil {
		nc.Close()
		return nil, b.refusedBy(d, err)
	}
	next, err := b.registerAt(dialCtx, d, 0, retry)
	if err != nil {
		return nil, b.refusedBy(d, err)
	}
	return next, nil
}

// registerAt registers the backend over a connection. roundTrip is the distance to its node, or 0 if that is unknown.
func (b *Backend) registerAt(ctx context.Context, d dial.Result[net.Conn], roundTrip time.Duration, retry *backoff) (*registered, error) {
	b.reg.Attempt++
	reg := b.reg
	reg.KeptRooms = b.heldRooms()
	reg.Grace = b.nextGrace()
	b.secret.apply(&reg)
	b.region.apply(&reg, d.Remote, roundTrip)
	a, err := tunnel.Attach(ctx, d.Conn, &reg, b.loadReport, b.tunnelConfig)
	if err != nil {
		return nil, err
	}
	if reg.TakesNodeRegion {
		b.region.take(a, d.Remote)
	}
	retry.adaptTimeout(d.Took)
	b.secret.settle(b.cfg.Log)
	return b.acceptedBy(d, a), nil
}

// serve runs the rooms on a tunnel until the tunnel ends. It returns the tunnel's replacement, if any.
func (b *Backend) serve(ctx context.Context, a *registered, retry *backoff) (next *registered, err error) {
	att := newAttachment(b, a.Attachment)
	att.addr, att.remote = a.addr, a.remote
	b.resumeRooms(att)
	b.attached.Store(att)
	defer b.attached.Store(nil)
	a.SetFinishTime(b.cfg.FinishWithin)
	if b.store != nil {
		a.OnFindRooms(func(rooms []wire.Held) { b.findRooms(ctx, rooms, a.FoundRooms) })
	}
	a.Renew(&b.lease)
	b.cfg.Log.Info("attached to "+a.addr.String(), "backend", uint64(a.Backend()))
	b.warnIfGraceIsIgnored(a)
	if b.cfg.OnAttached != nil {
		b.cfg.OnAttached(a.addr.String())
	}
	replacement := make(chan *registered)
	go func() { replacement <- b.awaitReplacement(ctx, att, retry) }()
	if err = att.serve(ctx); tunnel.ReasonOf(err) == tunnel.ReasonIdle {
		b.nodes.Avoid(a.remote)
	}
	b.suspendRooms()
	if b.cfg.OnDetached != nil {
		b.cfg.OnDetached(err)
	}
	if next = <-replacement; next == nil && ctx.Err() == nil {
		b.cfg.Log.Warn("detached from "+a.addr.String()+", reconnecting", "err", err)
	}
	return next, err
}

// sampleLoad calls BackendConfig.Load until Run returns. Heartbeats renew the lease, so they must not wait for that function.
func (b *Backend) sampleLoad() {
	for tick := time.Tick(b.tunnelConfig.Heartbeat); ; {
		b.sampledLoad.Store(uint32(min(max(b.cfg.Load(), 0), 1000) * 1000))
		select {
		case <-tick:
		case <-b.stopped:
			return
		}
	}
}

func (b *Backend) loadReport() tunnel.Load {
	n := uint64(max(b.sessions.Load(), 0))
	load := tunnel.Load{Sessions: n}
	switch health := b.reportedHealth(); {
	case health != Healthy:
		load.Permille = uint32(health)
	case b.cfg.Load != nil:
		load.Permille = b.sampledLoad.Load()
	case b.cfg.Capacity > 0:
		load.Permille = uint32(min(n*1000/uint64(b.cfg.Capacity), 1<<20))
	}
	return load
}

// Sessions returns the number of sessions on this backend.
func (b *Backend) Sessions() int { return int(b.sessions.Load()) }

// Rooms returns the number of rooms on this backend.
func (b *Backend) Rooms() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.rooms)
}

func (b *Backend) heldRooms() []tunnel.KeptRoom {
	b.mu.Lock()
	defer b.mu.Unlock()
	held := make([]tunnel.KeptRoom, 0, len(b.rooms))
	for _, r := range b.rooms {
		held = append(held, tunnel.KeptRoom{Room: r.id, Epoch: r.epoch})
	}
	return held
}

func (b *Backend) resumeRooms(att *attachment) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range b.rooms {
		r.resume(att)
	}
}

// suspendRooms detaches all rooms from a closed tunnel. It drops the rooms that were loading or being released.
func (b *Backend) suspendRooms() {
	for _, r := range b.allRooms() {
		if !r.suspend() {
			b.removeRoom(r)
		}
	}
}

func (b *Backend) allRooms() []*Room {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Collect(maps.Values(b.rooms))
}

func (b *Backend) evictAll() {
	for _, r := range b.allRooms() {
		r.evict()
		b.removeRoom(r)
	}
}

// removeRoom removes r from the backend, unless a newer room has replaced it.
func (b *Backend) removeRoom(r *Room) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.removeRoomLocked(r)
}

// rejectRoom notifies the node that a room failed to start, and removes the room. It holds b.mu across both steps. Otherwise
// a new session could join the rejected room, or create a room on an uplink that is about to close.
func (b *Backend) rejectRoom(r *Room, att *attachment, code wire.Code, reason string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r.withUplink(att, func(up tunnel.Uplink) { up.Refuse(code, reason) })
	b.removeRoomLocked(r)
}

func (b *Backend) removeRoomLocked(r *Room) {
	if b.rooms[r.id] != r {
		return
	}
	delete(b.rooms, r.id)
	if !chans.IsClosed(r.finished) {
		b.closingRooms[r.id] = r.finished
	}
}

// markFinished records that r's last handler has returned. This unblocks any new room with the same ID.
func (b *Backend) markFinished(r *Room) {
	close(r.finished)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closingRooms[r.id] == r.finished {
		delete(b.closingRooms, r.id)
	}
}

// findOrCreateRoom returns the room with the given ID and epoch, creating the room if necessary. An existing room with the
// same ID but a different epoch is evicted.
func (b *Backend) findOrCreateRoom(att *attachment, id wire.RoomID, epoch wire.Epoch) (r *Room, created bool) {
	b.mu.Lock()
	old := b.rooms[id]
	if old != nil && old.epoch == epoch {
		b.mu.Unlock()
		return old, false
	}
	r = newRoom(b, att, id, epoch)
	r.previousFinished = b.closingRooms[id]
	if old != nil {
		r.previousFinished = old.finished
	}
	b.rooms[id] = r
	b.mu.Unlock()
	if old != nil {
		old.evict()
	}
	return r, true
}

func (b *Backend) findRoom(id wire.RoomID, epoch wire.Epoch) *Room {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r := b.rooms[id]; r != nil && r.epoch == epoch {
		return r
	}
	return nil
}
