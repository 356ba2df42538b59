package owner

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/lease"
	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/internal/ratelimit"
	"github.com/trunkline-edge/trunkline/tunnel"
)

const (
	handshakeTimeout = 5 * time.Second
	acceptBackoff    = 50 * time.Millisecond
	tlsHandshakeByte = 0x16
	// maxPendingBytes limits a tunnel's write queue. It exceeds tunnel.Config.TunnelMark because several rooms can each
	// queue a maximum-size message just before the queue reaches that mark.
	maxPendingBytes = 64 << 20
)

// Reasons for rejecting a tunnel, used in logs and metric labels. Package tunnel defines additional reasons.
const (
	refusedPlain     = "plain_from"
	refusedTLS       = "tls"
	refusedApp       = "app_not_listed"
	refusedMismatch  = "app_mismatch"
	refusedNameInUse = "name_in_use"
	refusedTable     = "table"
	refusedLimit     = tunnel.ReasonLimit
	refusedQuota     = tunnel.ReasonQuota
	refusedRate      = tunnel.ReasonRate
	refusedDraining  = "draining"
	refusedNoLease   = "no_lease"
)

// Serve accepts tunnels on ln until ctx is canceled. If tlsConfig is nil, it accepts only plain connections.
func (o *Owner) Serve(ctx context.Context, ln net.Listener, tlsConfig *tls.Config) error {
	stop := context.AfterFunc(ctx, func() { ln.Close() })
	defer stop()
	for {
		switch nc, err := ln.Accept(); {
		case err == nil:
			o.accept(nc, tlsConfig)
		case ctx.Err() != nil:
			return nil
		case os.IsTimeout(err), errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE), errors.Is(err, syscall.ECONNABORTED):
			o.env.Stats.AcceptsFailed.Add(1)
			chans.Sleep(ctx, acceptBackoff)
		default:
			return fmt.Errorf("accept tunnel: %w", err)
		}
	}
}

// securing returns a connection that meets the requirements for TLS, or else the reason for a refusal.
type securing func(context.Context) (_ net.Conn, refusal string)

func (o *Owner) accept(nc net.Conn, tlsConfig *tls.Config) {
	if !o.Accepts(nc.RemoteAddr()) {
		nc.Close()
		return
	}
	raw := pipe.NewConn(nc, o.pipeOptions())
	o.admitConn(raw, func(ctx context.Context) (net.Conn, string) { return o.negotiateTLS(ctx, raw, tlsConfig) })
}

// Accepts reports whether the node takes new tunnels, and records a refusal if not.
func (o *Owner) Accepts(remote net.Addr) bool {
	switch {
	case o.env.Stopping.Load():
		o.logRefusal(remote, refusedDraining)
	case !o.env.Lease.Held(): // the backend would get no lease here
		o.logRefusal(remote, refusedNoLease)
	default:
		return true
	}
	return false
}

// Adopt serves a tunnel that has arrived on another port. nc must have a pipe.Conn underneath. The caller is responsible for TLS.
func (o *Owner) Adopt(nc net.Conn) {
	pipe.Base(nc).SetLimits(o.pipeOptions())
	o.admitConn(nc, func(context.Context) (net.Conn, string) { return nc, "" })
}

func (o *Owner) pipeOptions() pipe.Options {
	return pipe.Options{MaxPending: maxPendingBytes, Stall: o.env.Config.TunnelStall, Budget: o.env.Memory}
}

// admitConn starts serving a connection. When Config.MaxTunnels is reached, it evicts an unregistered connection, so that
// idle connections cannot lock backends out. If it cannot evict one, it rejects nc.
func (o *Owner) admitConn(nc net.Conn, secure securing) {
	open := &o.env.Stats.TunnelConns
	if open.Load() < int64(o.env.Config.MaxTunnels) {
		o.unregistered.Add(nc, o.env.Config.MaxTunnels)
	} else if evicted, ok := o.unregistered.Add(nc, 0); ok {
		o.refuse(evicted, refusedLimit)
	} else {
		o.unregistered.Remove(nc)
		o.refuse(nc, refusedLimit)
		return
	}
	open.Add(1)
	o.env.Go(func(ctx context.Context) {
		defer open.Add(-1)
		reg, conn, refusal := o.readRegistration(ctx, nc, secure)
		switch kept := o.unregistered.Remove(nc); {
		case kept && refusal == "":
			o.ServeTunnel(ctx, reg, conn, nc.RemoteAddr())
		case kept && refusal != tunnel.ReasonProbeOnly:
			o.logRefusal(nc.RemoteAddr(), refusal)
		case refusal == "":
			conn.Close(refusedLimit)
		}
	})
}

// readRegistration negotiates TLS and reads the backend's registration. On failure it closes nc and returns the reason.
func (o *Owner) readRegistration(ctx context.Context, nc net.Conn, secure securing) (_ *tunnel.Registration, _ tunnel.Tunnel, refusal string) {
	stop := context.AfterFunc(ctx, func() { nc.SetReadDeadline(time.Now()) })
	defer stop()
	raw := pipe.Base(nc)
	defer o.env.Recover(func() {
		raw.Close()
		refusal = tunnel.ReasonPanic
	})
	began := time.Now()
	secured, refusal := secure(ctx)
	handshakeTime := time.Since(began)
	if refusal != "" {
		raw.Close()
		return nil, nil, refusal
	}
	permit := lease.Permit{Node: o.env.Lease} // until the backend has proved its app
	cfg := o.env.Tunnel
	cfg.Region = o.env.Config.Region
	cfg.NodeLease = lease.Permit{Node: o.env.Lease, Waived: func() bool { return permit.Exempt() }}
	cfg.CanRegister = func() bool { return o.env.AdmitsTunnel() && o.env.Gate.HearsLeader() }
	cfg.IsKnownApp = func(reg *tunnel.Registration) bool {
		_, refusal := o.authenticate(reg)
		return refusal == ""
	}
	reg, conn, err := tunnel.Accept(ctx, secured, cfg)
	if err != nil {
		return nil, nil, tunnel.ReasonOf(err)
	}
	_, isTLS := secured.(*tls.Conn)
	reg.IsNear = isTLS && handshakeTime < nearHandshake
	if app, refusal := o.authenticate(reg); refusal == "" {
		permit = o.env.Permit(app)
		raw.SetConsumer(o.env.Consumer(app))
	}
	return reg, conn, ""
}

// negotiateTLS detects TLS from the first byte. It accepts plain connections only from Config.PlainFrom.
func (o *Owner) negotiateTLS(ctx context.Context, conn *pipe.Conn, tlsConfig *tls.Config) (_ net.Conn, refusal string) {
	conn.SetReadDeadline(time.Now().Add(handshakeTimeout))
	defer conn.SetReadDeadline(time.Time{})
	switch first, err := conn.PeekByte(); {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, tunnel.ReasonTimeout
	case err != nil:
		return nil, tunnel.ReasonPeer
	case first == tlsHandshakeByte && tlsConfig != nil:
		secured := tls.Server(conn, tlsConfig)
		if err := secured.HandshakeContext(ctx); err != nil {
			return nil, refusedTLS
		}
		return secured, ""
	case !ratelimit.Contains(o.env.Config.PlainFrom, ratelimit.Addr(conn.RemoteAddr())):
		return nil, refusedPlain
	}
	return conn, ""
}

func (o *Owner) refuse(nc net.Conn, reason string) {
	pipe.Base(nc).Close()
	o.logRefusal(nc.RemoteAddr(), reason)
}

func (o *Owner) logRefusal(addr net.Addr, reason string, attrs ...any) {
	o.env.Stats.TunnelsRefused.Add(reason, 1)
	if o.env.MayLog(reason, fmt.Sprint(attrs...)) {
		o.env.Log.With("reason", reason, "remote", addr.String()).Warn("tunnel refused", attrs...)
	}
}
