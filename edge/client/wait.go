package client

import "github.com/trunkline-edge/trunkline/wire"

// A WaitReporter is an Out that can tell its client why the room waits.
type WaitReporter interface {
	// ReportWait queues the reason for a client that has offered wire.FeatureWaiting. It reports whether the caller must flush.
	ReportWait(reason wire.WaitReason) (queued bool)
}

func (c *client) ReportWait(reason wire.WaitReason) (queued bool) {
	n, ok := c.transport.(*native)
	if !ok || n.hello.Features&wire.FeatureWaiting == 0 {
		return false
	}
	c.queue(func(b []byte) []byte {
		n.waitReason = reason
		return n.appendControl(b, wire.Frame{Type: wire.Heartbeat})
	})
	return true
}
