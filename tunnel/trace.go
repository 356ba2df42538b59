package tunnel

import (
	"github.com/trunkline-edge/trunkline/wire"
)

// This file carries the frame Trace of wire.FeatureTrace. It bypasses the rooms' queues in both directions.

// Trace is the content of a Trace frame. Its Kind determines which other fields count.
type Trace struct {
	Kind   wire.TraceKind
	Room   wire.RoomID
	Epoch  wire.Epoch
	Code   uint16 // a wire.Handler, a wire.ProcessNews, or the count of wire.TraceAlarmFailed
	Index  uint64
	Client wire.ClientID
	User   string // or the body of wire.TraceActivity or wire.TraceProcess
}

// SendTrace queues a Trace frame. It ends the tunnel unless both ends have wire.FeatureTrace.
func (m *connMux) SendTrace(t Trace) {
	m.sendControl(&wire.Frame{
		Type: wire.Trace, Size: uint32(t.Kind), Room: t.Room, Epoch: t.Epoch,
		Code: wire.Code(t.Code), Index: t.Index, Client: t.Client, User: []byte(t.User),
	})
}

// SupportsProcesses reports whether the node takes the Trace frames about a room's process and its start.
func (a *Attachment) SupportsProcesses() bool { return hasProcesses(a.features) }

// SupportsProcesses reports the same of a tunnel's backend.
func SupportsProcesses(t Tunnel) bool { return hasProcesses(t.Features()) }

func hasProcesses(f wire.Features) bool {
	const needed = wire.FeatureTrace | wire.FeatureProcesses
	return f&needed == needed
}

func traceOf(f *wire.Frame) Trace {
	return Trace{
		Kind: wire.TraceKind(f.Size), Room: f.Room, Epoch: f.Epoch,
		Code: uint16(f.Code), Index: f.Index, Client: f.Client, User: string(f.User),
	}
}
