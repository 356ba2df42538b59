package tunnel

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/lease"
	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/wire"
)

// Attachment is the backend's end of one native tunnel.
// All methods except Run are safe for concurrent use.
type Attachment struct {
	*connMux
	homingState
	backend  wire.BackendID
	gen      wire.Gen
	features wire.Features
	finished atomic.Bool // the node has sent wire.FinishDone

	learnNodes func([]netip.AddrPort) // nil unless WatchNodes has asked for the list
	findRooms  func([]KeptRoom)       // nil without OnFindRooms

	longestLease time.Duration // within the shortest grace period that the tunnel may have; 0 if the node grants no leases
	grace        time.Duration // the period for which the backend now asks, or 0; owned by Run
	fitter       *graceFitter  // nil until FitGrace is called
	onGrace      func(GraceChange)
	deadline     *lease.Deadline // nil until Renew is called
	ignoreGrants atomic.Bool
	mustProbe    atomic.Bool
}

// Attach registers a backend over nc and takes ownership of nc. If the node rejects the backend, the error wraps a
// *[CodeError].
//
// If load is not nil, a background goroutine calls it to get the load report for each heartbeat.
func Attach(ctx context.Context, nc net.Conn, reg *Registration, load func() Load, cfg Config) (*Attachment, error) {
	if err := cfg.Validate(); err != nil {
		nc.Close()
		return nil, err
	}
	a, err := attach(ctx, nc, reg, cfg)
	if err != nil {
		nc.Close()
		return nil, registrationError(ctx, err)
	}
	a.load = load
	a.longestLease = min(a.longestLease, leaseLimit(reg.Grace))
	a.grace = reg.Grace
	_ = nc.SetReadDeadline(time.Time{})
	return a, nil
}

func attach(ctx context.Context, nc net.Conn, reg *Registration, cfg Config) (*Attachment, error) {
	c := newConn(Native, nc, pipe.NewReader(nc, readBuffer), cfg)
	ours := wire.OurHello()
	ours.Features |= wire.FeatureLeave | wire.FeatureNodes | wire.FeatureRequests | wire.FeatureAlarms | wire.FeatureFinish
	ours.Features |= wire.FeatureRoomRules | wire.FeatureOutcomes | wire.FeatureTrace | wire.FeatureGrace | wire.FeatureRoundTrips
	ours.Features |= wire.FeatureStalls | wire.FeatureGraceChanges
	ours.Features |= homingFeatures(reg)
	if reg.IsProxy {
		ours.Features |= wire.FeatureProxy
	}
	if reg.SavesRooms {
		ours.Features |= wire.FeatureSave
	}
	ours.Features |= wire.FeatureWindows
	if reg.Store != 0 {
		ours.Features |= wire.FeatureFindRooms
	}
	if reg.ExistingApp {
		ours.Features |= wire.FeatureExistingApp
	}
	if err := sendRegister(c, ours, reg); err != nil {
		return nil, err
	}
	_ = nc.SetReadDeadline(time.Now().Add(cfg.RegisterTimeout))
	stop := context.AfterFunc(ctx, func() { _ = nc.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	answer, err := readHello(c.r)
	if err != nil {
		return nil, err
	}
	var f wire.Frame
	done, err := readFrame(c.r, &f)
	if err != nil {
		return nil, err
	}
	defer done()
	if f.Type == wire.Close {
		return nil, newError(ReasonRefused, &CodeError{Code: f.Code, Reason: string(f.Payload)})
	}
	if err := ours.Check(answer); err != nil {
		return nil, newError(ReasonVersion, err)
	}
	return newAttachment(c, answer.Features, &f)
}

func sendRegister(c *conn, hello wire.Hello, reg *Registration) error {
	holds := wire.WithExtras(reg.KeptRooms, wire.Extras{Store: reg.Store, Attempt: reg.Attempt, GraceMs: graceMs(reg.Grace)})
	body := wire.RegisterBody{
		Incarnation: reg.Incarnation, Capacity: reg.Capacity, Held: uint32(len(holds)), Credit: window,
		MaxMessage: uint32(c.cfg.MaxMessage),
		Secret:     []byte(reg.Secret), BackendName: []byte(reg.BackendName), Region: []byte(reg.Region), Login: reg.Login,
		Version: []byte(reg.Version),
	}
	if err := body.Check(); err != nil {
		return newError(ReasonRegistration, err)
	}
	b := wire.AppendHello(c.w.Acquire(), hello)
	b = wire.AppendFrame(b, &wire.Frame{Type: wire.Register, Payload: body.Append(nil)})
	c.w.Release(wire.AppendHolds(b, holds))
	return c.w.Flush()
}

func newAttachment(c *conn, features wire.Features, f *wire.Frame) (*Attachment, error) {
	var body wire.RegisteredBody
	if f.Type != wire.Registered {
		return nil, newError(ReasonType, fmt.Errorf("read registration reply: got %v frame, want %v", f.Type, wire.Registered))
	}
	if err := body.Decode(f.Payload); err != nil {
		return nil, newError(ReasonFrame, err)
	}
	if body.Credit < minWindow {
		return nil, newError(ReasonFrame, fmt.Errorf("read registration reply: flow control window must be at least %d bytes, got %d", minWindow, body.Credit))
	}
	if beat := time.Duration(body.HeartbeatMs) * time.Millisecond; beat > 0 {
		beats := (c.cfg.NativeIdle + c.cfg.Heartbeat - 1) / c.cfg.Heartbeat
		c.cfg.Heartbeat, c.cfg.NativeIdle = beat, beats*beat
	}
	m := newConnMux(c, int(min(body.Credit, 64<<20)))
	m.isBackend = true
	return &Attachment{
		connMux: m, backend: body.Backend, gen: body.Gen, features: features,
		longestLease: time.Duration(body.LeaseMs) * time.Millisecond, homingState: homingState{nodeRegion: body.Region},
	}, nil
}

// Backend returns the backend's ID. A restarted process gets a new ID.
func (a *Attachment) Backend() wire.BackendID { return a.backend }

// Gen returns the backend's generation, which increases each time the backend attaches.
func (a *Attachment) Gen() wire.Gen { return a.gen }

// Run passes incoming frames to h until the tunnel ends. It always returns an *[Error].
func (a *Attachment) Run(ctx context.Context, h Handler) error {
	return a.c.run(ctx, func() error {
		if a.deadline != nil {
			defer a.deadline.End()
		}
		return a.readLoop(func(f *wire.Frame) error { return a.handleFrame(f, h) }, h.Flush)
	}, a.runTimers)
}

// AnnounceShutdown notifies the node that the backend is shutting down, so that the backend's rooms can move immediately.
func (a *Attachment) AnnounceShutdown() {
	a.sendControl(&wire.Frame{Type: wire.GoAway, Code: wire.CodeGoingAway})
	a.Flush()
}

// Resumes reports whether the node supports wire.FeatureResume.
func (a *Attachment) Resumes() bool { return a.features&wire.FeatureResume != 0 }

func (a *Attachment) handleFrame(f *wire.Frame, h Handler) error {
	switch f.Type {
	case wire.GoAway:
		a.mustProbe.Store(f.Code == wire.CodeTryLater)
		h.GoAway()
	case wire.Finish:
		a.handleFinish(f)
	case wire.Hold:
		return a.handleFindRooms(f)
	case wire.Nodes:
		return a.handleNodes(f)
	case wire.HeartbeatAck:
		a.extendLease(f)
		a.handleHeartbeat(f)
		a.recordLeastRTT()
	case wire.Heartbeat:
		a.handleHeartbeat(f)
	case wire.RoomStore:
		h.SaveRoom(f.Room, f.Epoch)
	case wire.Alarm:
		handleNodeAlarm(f, h)
	case wire.Trace:
		h.Traced(traceOf(f))
	case wire.RoomRefuse:
		h.CreateCanceled(f.Room, f.Epoch)
	case wire.Handled:
		h.RoomHandled(f.Room, f.Epoch, handledOf(f))
	default:
		return a.handleNodeFrame(f, h)
	}
	return nil
}
