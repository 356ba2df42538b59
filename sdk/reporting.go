package sdk

import (
	"context"

	"github.com/trunkline-edge/trunkline/internal/reporting"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// offerReporting lets the agent, if it runs this backend, report its processes on the tunnel until withdraw is called.
func (att *attachment) offerReporting(ctx context.Context) (withdraw func()) {
	hook := reporting.HookOf(ctx)
	if hook == nil || !att.tun.SupportsProcessReports() {
		return func() {}
	}
	hook(func(f reporting.Frame) {
		att.tun.SendTrace(tunnel.Trace{Kind: wire.TraceProcess, Room: f.Room, Epoch: f.Epoch, Code: uint16(f.News), Index: f.Process, User: f.Body})
		att.scheduleFlush()
	})
	return func() { hook(nil) }
}

// stopProcess passes the node's TraceStopProcess to the agent, if it runs a process for each room of this backend.
func (att *attachment) stopProcess(id wire.RoomID, epoch wire.Epoch) {
	if att.b.runsProcesses() && att.b.findRoom(id, epoch) != nil {
		att.b.stopProcess(id)
	}
}

func (b *Backend) runsProcesses() bool { return b.stopProcess != nil }
