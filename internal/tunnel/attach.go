package tunnel

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/trunkline-edge/trunkline/internal/network/pipe"
	"github.com/trunkline-edge/trunkline/wire"
)

// Attach registers a backend over nc, waits for the node's reply, and returns the backend's end of the tunnel. It takes over nc, and
// closes it on failure. If the node rejects the backend, the error wraps a *[CodeError]. It wraps wire.ErrOldNode if the node
// lacks part of the baseline.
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
	a.renewer.setGrace(reg.Grace)
	_ = nc.SetReadDeadline(time.Time{})
	return a, nil
}

func attach(ctx context.Context, nc net.Conn, reg *Registration, cfg Config) (*Attachment, error) {
	c := newConn(Native, nc, pipe.NewReader(nc, readBuffer), cfg)
	ours := backendHello(reg)
	if err := sendRegister(c, ours, reg); err != nil {
		return nil, err
	}

	_ = nc.SetReadDeadline(time.Now().Add(cfg.RegisterTimeout))
	// When ctx ends, a deadline in the past interrupts the reads.
	stop := context.AfterFunc(ctx, func() { _ = nc.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	answer, err := readHello(c.r)
	if err != nil {
		return nil, err
	}

	var f wire.Frame
	var theirs wire.MoreFeatures
	var cluster wire.Incarnation
	done, err := readFrame(c.r, &f)
	if err == nil && f.Type == wire.Offer {
		theirs, cluster = wire.DecodeOffer(f.Payload), wire.ClusterOfOffer(f.Payload)
		done()
		done, err = readFrame(c.r, &f)
	}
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
	if !answer.Features.Has(wire.BaselineFeatures) || !theirs.Has(wire.BaselineMore) {
		return nil, newError(ReasonVersion, wire.ErrOldNode)
	}

	a, err := newAttachment(c, answer.Features, &f)
	if err != nil {
		return nil, err
	}
	a.more, a.cluster = theirs&ourOffer, cluster
	a.sendControl(&wire.Frame{Type: wire.Offer, Payload: wire.AppendBackendOffer(nil, ourOffer, c.ownIdentity())})
	a.Flush()
	return a, nil
}

// backendHello returns the hello with the features that a backend offers: a fixed set, and those that its registration calls for.
func backendHello(reg *Registration) wire.Hello {
	hello := wire.OurHello()
	hello.Features |= wire.BaselineFeatures | wire.FeatureRoomRules | wire.FeatureProcesses

	if reg.TakesNodeRegion {
		hello.Features |= wire.FeatureNodeRegion
	}
	if reg.IsProxy {
		hello.Features |= wire.FeatureProxy
	}
	if reg.SavesRooms {
		hello.Features |= wire.FeatureSave
	}
	if reg.Store != 0 {
		hello.Features |= wire.FeatureFindRooms
	}
	if reg.ExistingApp {
		hello.Features |= wire.FeatureExistingApp
	}
	return hello
}

func sendRegister(c *conn, hello wire.Hello, reg *Registration) error {
	rooms := wire.WithExtras(reg.KeptRooms, wire.Extras{Store: reg.Store, Attempt: reg.Serial, GraceMs: graceMs(reg.Grace), Hint: reg.StoreHint})
	body := wire.RegisterBody{
		Incarnation: reg.Incarnation, Capacity: reg.Capacity, Held: uint32(len(rooms)), Credit: window,
		MaxMessage: uint32(c.cfg.MaxMessage),
		Secret:     []byte(reg.Secret), BackendName: []byte(reg.BackendName), Region: []byte(reg.Region), Login: reg.Login,
		Version: []byte(reg.Version),
	}
	if err := body.Check(); err != nil {
		return newError(ReasonRegistration, err)
	}

	b := wire.AppendHello(c.w.Acquire(), hello)
	b = wire.AppendFrame(b, &wire.Frame{Type: wire.Register, Payload: body.Append(nil)})
	c.w.Release(wire.AppendHolds(b, rooms))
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
		// Adopt the node's heartbeat interval, and scale the read timeout so that it still spans the same number of heartbeats.
		beats := (c.cfg.NativeIdle + c.cfg.Heartbeat - 1) / c.cfg.Heartbeat
		c.cfg.Heartbeat = beat
		c.cfg.NativeIdle = beats * beat
	}

	m := newConnMux(c, int(min(body.Credit, 64<<20)))
	m.isBackend = true
	return &Attachment{
		connMux: m, backend: body.Backend, gen: body.Gen, features: features, nodeRegion: body.Region, app: body.App,
		renewer: leaseRenewer{longest: time.Duration(body.LeaseMs) * time.Millisecond},
	}, nil
}
