package nodeport

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
)

// Reason describes why the port rejected an inbound connection.
type Reason string

// Rejection reasons. Their values appear in logs and metric labels.
const (
	NotTLS       Reason = "not tls"
	Stalled      Reason = "stalled"       // the handshake timed out
	TooLarge     Reason = "too large"     // the handshake exceeded its size limit
	BadHandshake Reason = "bad handshake" // TLS failed, or the hello was invalid
	Unauthorized Reason = "unauthorized"  // Config.Authorize returned an error
	Joining      Reason = "joining"       // Config.Authorize returned ErrJoining
	UnknownKind  Reason = "unknown kind"  // the kind has neither a handler nor a listener
	Evicted      Reason = "evicted"       // too many connections were pending
	TooMany      Reason = "too many"      // the peer reached its connection limit
	BacklogFull  Reason = "backlog full"  // the listener's queue was full
	Panicked     Reason = "panicked"      // the handler panicked
	Expired      Reason = "expired"       // a Join connection stayed open for too long
)

var reasons = []Reason{NotTLS, Stalled, TooLarge, BadHandshake, Unauthorized, Joining, UnknownKind, Evicted, TooMany, BacklogFull, Panicked, Expired}

type rejection struct {
	reason Reason
	error
}

func (r *rejection) Unwrap() error { return r.error }

func rejectionReason(err error) Reason {
	if errors.Is(err, ErrJoining) {
		return Joining
	}
	if r, ok := errors.AsType[*rejection](err); ok {
		return r.reason
	}
	if e, ok := errors.AsType[net.Error](err); ok && e.Timeout() {
		return Stalled
	}
	return BadHandshake
}

// reject counts a rejected connection by its reason, logs it at a limited rate, and closes c. err may be nil.
func (p *Port) reject(c *Conn, reason Reason, err error, attrs ...any) {
	defer c.abort()
	p.stats.Rejected.Add(string(reason), 1)
	attrs = append(attrs, "reason", string(reason), "from", c.raw.RemoteAddr().String())
	if err != nil {
		attrs = append(attrs, "err", fmt.Sprintf("%.256s", err))
	}
	level := slog.LevelWarn
	if reason == Joining {
		level = slog.LevelDebug
	}
	p.log.Log(level, string(reason), "node port: connection rejected", attrs...)
}
