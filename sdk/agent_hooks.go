package sdk

import (
	"github.com/trunkline-edge/trunkline/internal/protocol/agenthooks"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// offerReporting lets the agent report its processes on the tunnel until withdraw is called. It does nothing if no agent runs the backend.
func (att *attachment) offerReporting() (withdraw func()) {
	if !att.b.runsProcesses() || !att.tun.SupportsProcesses() {
		return func() {}
	}
	att.b.agent.SetTunnel(func(report agenthooks.Report) { att.sendNotice(tunnel.ProcessReport(report)) })
	return func() { att.b.agent.SetTunnel(nil) }
}

// stopProcess passes the node's tunnel.StopProcess to the agent, if the agent runs a process for each room of this backend.
func (att *attachment) stopProcess(id wire.RoomID, epoch wire.Epoch) {
	if att.b.runsProcesses() && att.b.findRoom(id, epoch) != nil {
		att.b.agent.StopProcess(id)
	}
}

func (b *Backend) runsProcesses() bool { return b.agent != nil }
