package placement

// EndBackendLevel is the feature level from which the log records why a backend has ended.
const EndBackendLevel = 2

// EndReason is the owner node's reason for ending a backend. The values are stored on disk.
type EndReason uint8

// These are the valid values of EndBackend.Reason.
const (
	EndDisconnected EndReason = iota // the tunnel closed without notice, and the backend did not return in time
	EndSilent                        // the backend stopped sending or reading, and did not return in time
	EndShutdown                      // the backend announced its shutdown
)

// EndBackend is a MarkGone with a reason. The table does not store the reason, and only passes it to its observer.
type EndBackend struct {
	MarkGone
	Reason EndReason
}

func (*EndBackend) Kind() Kind { return KindEndBackend }

func (*EndBackend) NeedsLevel() uint16 { return EndBackendLevel }

func (e *EndBackend) append(dst []byte) []byte { return append(e.MarkGone.append(dst), byte(e.Reason)) }

func (e *EndBackend) decode(r *reader) {
	e.MarkGone.decode(r)
	e.Reason = EndReason(r.u8AtMost(uint8(EndShutdown)))
}

func (e *EndBackend) apply(c *tableState, index uint64) Result {
	if c.level < EndBackendLevel {
		return Result{Outcome: Refused}
	}
	return e.MarkGone.apply(c, index)
}
