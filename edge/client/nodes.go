package client

import "github.com/trunkline-edge/trunkline/wire"

// This file carries the addresses of the cluster's nodes to an SDK client.

// handleNodes handles the client's request. It returns false if the session has ended.
func (n *native) handleNodes(f *wire.Frame) bool {
	if n.hello.Features&wire.FeatureNodes == 0 {
		n.c.Close(wire.CodeProtocol, "Nodes needs feature 128 in the hello")
		return false
	}
	if err := n.nodes.Start(f.Payload); err != nil {
		n.c.Close(wire.CodeProtocol, err.Error())
		return false
	}
	n.c.announceNodes()
	return true
}

// announceNodes sends the list if it has changed.
func (c *client) announceNodes() {
	if n, ok := c.transport.(*native); ok && n.nodes.Outdated(c.srv.deps.Nodes) {
		c.queue(n.appendNodes)
		c.Flush()
	}
}

func (n *native) appendNodes(b []byte) []byte {
	if f := n.nodes.Update(n.c.srv.deps.Nodes); f != nil {
		return n.appendFrame(b, f)
	}
	return b
}
