package edge

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/internal/protocol/lease"
	"github.com/trunkline-edge/trunkline/internal/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// These constants mirror unexported timeouts, limits and metric labels of packages owner and bridge.
const (
	loadTimeout        = time.Second
	confirmDelay       = 10 * time.Second
	minDuplicateDelay  = time.Second
	greetingPause      = 50 * time.Millisecond
	syncTimeout        = 5 * time.Second
	tableTimeout       = 5 * time.Second
	throttleTimeout    = 3 * time.Second
	idleTimeout        = 30 * time.Second
	probeTimeout       = time.Second
	pauseThreshold     = 1024
	maxBacklogRequests = 100_000

	refusedPlain     = "plain_from"
	refusedNameInUse = "name_in_use"
	refusedTable     = "table"
	refusedLimit     = "limit"
	refusedQuota     = "share"
	refusedRate      = "registration_rate"
	refusedDraining  = "draining"
)

var room7 = room.Key{App: wire.AppIDOf(secret), ID: 7}

// fakeTunnel records the frames for a backend. Like a real tunnel, it calls its sink only from the goroutine of Run.
type fakeTunnel struct {
	creator          atomic.Pointer[wire.Creator] // of the latest new room
	kind             tunnel.Kind
	calls            chan func(tunnel.Sink)
	done             chan string
	respondsToProbes bool
	paused           atomic.Bool   // overrides respondsToProbes
	exited           chan struct{} // closed when the backend's process exits; nil if that runs on another machine
	abandonedFor     time.Duration
	keepIfSilent     func() bool
	onFrame          func(frame string)
	onFlush          func()
	onData           func(s *tunnel.Session, seq uint64, p []byte)
	onTrace          func(tunnel.Trace)
	onNotice         func(tunnel.Notice)
	onProbe          func()

	features     wire.Features // its capabilities
	version      string
	store        wire.StoreID
	grace        time.Duration
	maxMessage   int    // the message size limit that the backend states when it registers
	lastJoinBody []byte // join body of the last Open

	mu          sync.Mutex
	frames      []string
	downlinks   map[wire.RoomID]*atomic.Bool // whether each native downlink has ended
	epochs      map[wire.RoomID]wire.Epoch   // the latest of each downlink
	full        chan struct{}                // if set, senders block until this channel is closed
	blockedRoom wire.RoomID                  // if set, only this room's senders block
	allowance   int                          // number of messages to allow while the tunnel is blocked
}

func newFakeTunnel(kind tunnel.Kind) *fakeTunnel {
	return &fakeTunnel{kind: kind, calls: make(chan func(tunnel.Sink)), done: make(chan string, 1)}
}

func (f *fakeTunnel) record(format string, args ...any) {
	frame := fmt.Sprintf(format, args...)
	f.mu.Lock()
	f.frames = append(f.frames, frame)
	f.mu.Unlock()
	if f.onFrame != nil {
		f.onFrame(frame)
	}
}

// block makes senders wait until full is closed. A nonzero room ID blocks only that room's senders. Passing a nil channel
// stops blocking new messages.
func (f *fakeTunnel) block(full chan struct{}, only wire.RoomID) {
	f.mu.Lock()
	f.full, f.blockedRoom = full, only
	f.mu.Unlock()
}

// takeFrames returns and clears the recorded frames.
func (f *fakeTunnel) takeFrames() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := strings.Join(f.frames, "; ")
	f.frames = nil
	return out
}

func (f *fakeTunnel) Kind() tunnel.Kind { return f.kind }
func (f *fakeTunnel) Downlink(id wire.RoomID, epoch wire.Epoch) tunnel.Downlink {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.downlinks == nil {
		f.downlinks = make(map[wire.RoomID]*atomic.Bool)
		f.epochs = make(map[wire.RoomID]wire.Epoch)
	}
	if epoch < f.epochs[id] { // a real tunnel also keeps a stale epoch apart
		return &fakeDownlink{f, id, epoch, new(atomic.Bool)}
	}
	f.epochs[id] = epoch
	if over := f.downlinks[id]; over == nil || over.Load() {
		f.downlinks[id] = new(atomic.Bool)
	}
	return &fakeDownlink{f, id, epoch, f.downlinks[id]}
}
func (f *fakeTunnel) Confirm(wire.AppID, wire.BackendID, wire.Gen) { f.record("confirm") }
func (f *fakeTunnel) SendConnected(string)                         { f.record("greet") }
func (f *fakeTunnel) Flush() {
	if flushed := f.onFlush; flushed != nil {
		flushed()
	}
}

// capabilities are the features that only some native backends have.
const capabilities = wire.FeatureSave | wire.FeatureProxy | wire.FeatureProcesses | wire.FeatureFindRooms |
	wire.FeatureNodeRegion | wire.FeatureExistingApp

func (f *fakeTunnel) Features() wire.Features {
	if f.kind != tunnel.Native {
		return 0
	}
	return f.features | ^capabilities
}

func (f *fakeTunnel) Queued() int        { return 0 }
func (f *fakeTunnel) RTT() time.Duration { return 0 }
func (f *fakeTunnel) GoAway()            { f.record("goaway") }

func (f *fakeTunnel) AskToLeave()     { f.GoAway() }
func (f *fakeTunnel) IsBlocked() bool { return false }

func (f *fakeTunnel) AbandonedFor() time.Duration { return f.abandonedFor }

func (f *fakeTunnel) CancelCreate(wire.RoomID, wire.Epoch) {}
func (f *fakeTunnel) FindRooms([]tunnel.StoredRoom)        {}

func (f *fakeTunnel) ProbeStore(context.Context) error  { return nil }
func (f *fakeTunnel) ProbeWrites(context.Context) error { return nil }

func (f *fakeTunnel) SendTrace(trace tunnel.Trace) {
	if f.onTrace != nil {
		f.onTrace(trace)
	}
}

func (f *fakeTunnel) KeepIfSilent(keep func() bool) { f.keepIfSilent = keep }

func (f *fakeTunnel) Probe(ctx context.Context) error {
	if f.onProbe != nil {
		f.onProbe()
	}
	if f.respondsToProbes && !f.paused.Load() {
		return nil
	}
	<-ctx.Done()
	return ctx.Err()
}

func (f *fakeTunnel) Close(reason string) {
	select {
	case f.done <- reason:
	default:
	}
}

func (f *fakeTunnel) Run(ctx context.Context, sink tunnel.Sink) error {
	for {
		select {
		case g := <-f.calls:
			g(sink)
			sink.Flush()
		case reason := <-f.done:
			return &tunnel.Error{Reason: reason}
		case <-ctx.Done():
			return &tunnel.Error{Reason: tunnel.ReasonContext}
		}
	}
}

type fakeDownlink struct {
	t     *fakeTunnel
	room  wire.RoomID
	epoch wire.Epoch
	ended *atomic.Bool
}

func (l *fakeDownlink) New(by wire.Creator, data []byte) {
	l.t.creator.Store(&by)
	l.t.record("new %s %s %q", l.room, by.User, data)
}

func (l *fakeDownlink) Open(s *tunnel.Session) {
	l.t.mu.Lock()
	l.t.lastJoinBody = s.Join
	l.t.mu.Unlock()
	l.t.record("open %s %s", l.room, s.User)
}

func (l *fakeDownlink) Data(s *tunnel.Session, seq uint64, p []byte, unreliable bool) {
	if l.ended.Load() {
		return
	}
	if unreliable {
		l.t.record("unreliable %s %s %q", l.room, s.User, p)
		return
	}
	l.t.record("data %s %s %d %q", l.room, s.User, seq, p)
	if l.t.onData != nil {
		l.t.onData(s, seq, p)
	}
}

func (l *fakeDownlink) Close(s *tunnel.Session, _ uint64, code wire.Code) {
	if code == wire.CodeAbnormal {
		l.t.record("lost %s %s", l.room, s.User)
	} else {
		l.t.record("close %s %s", l.room, s.User)
	}
}

func (l *fakeDownlink) Ack(s *tunnel.Session, seq uint64) { l.t.record("ack %s %d", s.User, seq) }

func (l *fakeDownlink) Repeat(s *tunnel.Session, seq uint64) {
	l.t.record("repeat %s %d", s.User, seq)
}

func (l *fakeDownlink) CheckSpace(int) <-chan struct{} {
	l.t.mu.Lock()
	defer l.t.mu.Unlock()
	if l.t.blockedRoom != 0 && l.t.blockedRoom != l.room {
		return nil
	}
	if l.t.allowance > 0 {
		l.t.allowance--
		return nil
	}
	return l.t.full
}
func (l *fakeDownlink) Released() { l.t.record("released %s", l.room) }
func (l *fakeDownlink) NotOwner() { l.t.record("not-owner %s", l.room) }
func (l *fakeDownlink) End()      { l.ended.Store(l.t.kind == tunnel.Native) }

// fakeOut records the frames for a client.
type fakeOut struct {
	onFlush    func()
	closed     atomic.Bool
	heartbeats atomic.Int32
	waits      atomic.Int32
	writeErr   error // the result of Heartbeat
	charged    atomic.Int64

	mu     sync.Mutex
	frames []string
}

func (o *fakeOut) record(s string) {
	o.mu.Lock()
	o.frames = append(o.frames, s)
	o.mu.Unlock()
}

func (o *fakeOut) takeFrames() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	out := strings.Join(o.frames, "; ")
	o.frames = nil
	return out
}
func (o *fakeOut) Registered()                            { o.record("registered") }
func (*fakeOut) ReportWait(wire.WaitReason) bool          { return false }
func (o *fakeOut) Deliver(p []byte, _ bool)               { o.record(string(p)) }
func (o *fakeOut) DeliverShared(m *memory.Shared, _ bool) { o.record(string(m.Bytes())) }
func (o *fakeOut) Acked(seq uint64) bool                  { o.record(fmt.Sprintf("ack %d", seq)); return true }

func (o *fakeOut) Lost(from, to uint64) { o.record(fmt.Sprintf("lost %d-%d", from, to-1)) }
func (o *fakeOut) RequestAck()          { o.record("confirm") }
func (o *fakeOut) Charge(n int)         { o.charged.Add(int64(n)) }
func (o *fakeOut) Repeat(next uint64)   { o.record(fmt.Sprintf("repeat %d", next)) }
func (o *fakeOut) RepeatPending() bool  { return false }
func (o *fakeOut) Waiting()             { o.waits.Add(1) }
func (o *fakeOut) Heartbeat() error     { o.heartbeats.Add(1); return o.writeErr }
func (o *fakeOut) Queued() int          { return 0 }
func (o *fakeOut) Flush() {
	if o.onFlush != nil {
		o.onFlush()
	}
}

func (o *fakeOut) Gap(from, next uint64) {
	if from < next {
		o.record(fmt.Sprintf("gap %d-%d", from, next-1))
	} else {
		o.record("gap")
	}
}

func (o *fakeOut) Info() entrance.SessionInfo { return entrance.SessionInfo{} }

func (o *fakeOut) Kick(code wire.Code, reason string) { o.Close(code, reason) }

func (o *fakeOut) Close(code wire.Code, reason string) {
	if !o.closed.Swap(true) {
		o.record(fmt.Sprintf("closed %d %s", code, reason))
	}
}

// testNode is a Router with its own table.
type testNode struct {
	t      *testing.T
	r      *Router
	placer *fakePlacer
	ctx    context.Context
}

// withNode runs f with one node in fake time, and then stops the node.
func withNode(t *testing.T, change func(*Config), f func(w *testNode)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := newTestNode(t, change, newFakePlacer(t))
		ctx, cancel := context.WithCancel(context.Background())
		w.ctx = ctx
		done := make(chan error)
		go func() { done <- w.r.Run(ctx) }()
		f(w)
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func newTestNode(t *testing.T, change func(*Config), p *fakePlacer) *testNode {
	return newTestNodeWith(t, change, p, Deps{})
}

func newTestNodeWith(t *testing.T, change func(*Config), p *fakePlacer, deps Deps) *testNode {
	cfg := Default()
	cfg.OpenApps = true
	cfg.UnknownRate = UnknownRate{}
	if change != nil {
		change(&cfg)
	}
	deps.Placer, deps.Log, deps.Tunnel = p, testLogger(), tunnel.Default()
	deps.Lease = &p.lease
	p.lease.Extend(lease.Now(), lease.Forever)
	r, err := New(cfg, deps)
	if err != nil {
		t.Fatal(err)
	}
	return &testNode{t: t, r: r, placer: p}
}

// testLogger returns a logger that writes to the test output, which test/gate scans for secrets.
func testLogger() *slog.Logger {
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// attachBackend attaches a fake backend and waits until all goroutines are idle.
func (w *testNode) attachBackend(kind tunnel.Kind, secret, name string) *fakeTunnel {
	tun := newFakeTunnel(kind)
	w.attach(tun, secret, name)
	return tun
}

func (w *testNode) attach(tun *fakeTunnel, secret, name string) {
	w.startTunnel(tun, secret, name)
	synctest.Wait()
}

// startTunnel registers a backend in the background.
func (w *testNode) startTunnel(tun *fakeTunnel, secret, name string) {
	reg := &tunnel.Registration{Kind: tun.kind, Secret: wire.Secret(secret), BackendName: name, Named: name != "", MaxMessage: tun.maxMessage, Version: tun.version}
	reg.Store, reg.Grace = tun.store, tun.grace
	if tun.kind == tunnel.Native {
		copy(reg.Incarnation[:], name+"-incarnation")
	}
	if name == "" {
		reg.BackendName = "made-up"
	}
	w.r.env.Go(func(ctx context.Context) { w.r.owner.ServeTunnel(ctx, reg, tun, fakeAddr{}) })
}

// fromBackend calls f from the tunnel's reader and waits until all goroutines are idle.
func (w *testNode) fromBackend(tun *fakeTunnel, f func(s tunnel.Sink)) {
	tun.calls <- f
	synctest.Wait()
}

// breakTunnel ends the tunnel as if the backend had crashed.
func (w *testNode) breakTunnel(tun *fakeTunnel) {
	tun.done <- tunnel.ReasonPeer
	synctest.Wait()
}

type player struct {
	*fakeOut
	session entrance.Session
	w       *testNode
	busy    atomic.Bool // the client's reader is blocked in Down

	room      wire.RoomID
	app, user string
}

// join adds a client to a room. It fails the test if the node rejects the client.
func (w *testNode) join(secret string, id wire.RoomID, user string) *player {
	w.t.Helper()
	p, refusal := w.tryJoin(secret, id, user)
	if refusal != nil {
		w.t.Fatalf("%s may not join %s: %d %s", user, id, refusal.Code, refusal.Reason)
	}
	return p
}

func (w *testNode) tryJoin(secret string, id wire.RoomID, user string) (*player, *entrance.Refusal) {
	p := &player{fakeOut: &fakeOut{}, w: w}
	session, refusal := w.r.Join(w.ctx, plainJoin(secret, id, user, p.fakeOut))
	p.session = session
	synctest.Wait()
	return p, refusal
}

// plainJoin returns the join request of a client without the SDK.
func plainJoin(secret string, id wire.RoomID, user string, out entrance.Out) entrance.JoinRequest {
	return entrance.JoinRequest{App: wire.AppIDOf(secret), Room: id, User: user, Addr: netip.MustParseAddr("127.0.0.1"), Next: 1, Out: out}
}

func sdkJoin(secret string, id wire.RoomID, user string, out entrance.Out) entrance.JoinRequest {
	q := plainJoin(secret, id, user, out)
	q.Native, q.Client = true, wire.ClientID{1}
	return q
}

func (p *player) sendUnreliable(msg string) {
	if conn := p.session.QueueDatagram([]byte(msg)); conn != nil {
		conn.Flush()
	}
}

// send sends a message in the background, because Down may block.
func (p *player) send(msg string) {
	p.busy.Store(true)
	p.w.r.env.Go(func(context.Context) {
		defer p.busy.Store(false)
		_ = p.session.Down([]byte(msg)) // some tests close the session on purpose
		p.session.Flush()
	})
	synctest.Wait()
}

func (p *player) leave() {
	synctest.Wait() // wait for pending Down calls to return or block
	p.session.Leave(false)
	synctest.Wait()
}

// awaitRoomLoad sleeps until the node stops waiting for a silent Hathora backend to load its rooms.
func awaitRoomLoad() {
	time.Sleep(loadTimeout)
	synctest.Wait()
}

type fakeAddr struct{}

func (fakeAddr) Network() string { return "tcp" }
func (fakeAddr) String() string  { return "127.0.0.1:9" }

func checkReceived(t *testing.T, receiver, got, expected string) {
	t.Helper()
	if got != expected {
		t.Errorf("%s received %q, want %q", receiver, got, expected)
	}
}
