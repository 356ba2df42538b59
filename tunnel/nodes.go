package tunnel

import (
	"net/netip"

	"github.com/trunkline-edge/trunkline/internal/nodelist"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file carries the addresses of the cluster's nodes to a backend.

// WatchNodes asks the node for the addresses of the cluster. reached is the address that the backend has connected to. Run calls
// learn with each list. If the node lacks wire.FeatureNodes, the list is empty. Call WatchNodes before Run.
func (a *Attachment) WatchNodes(reached netip.AddrPort, learn func([]netip.AddrPort)) {
	if a.features&wire.FeatureNodes == 0 {
		learn(nil)
		return
	}
	a.learnNodes = learn
	a.sendControl(&wire.Frame{Type: wire.Nodes, Payload: nodelist.Append(nil, reached)})
	a.Flush()
}

func (a *Attachment) handleNodes(f *wire.Frame) error {
	if a.learnNodes == nil {
		return newError(ReasonType, wire.ErrType)
	}
	addrs, err := nodelist.Parse(f.Payload)
	if err != nil {
		return newError(ReasonFrame, err)
	}
	a.learnNodes(addrs)
	return nil
}

func (t *native) handleNodes(f *wire.Frame) error {
	if t.hello.Features&wire.FeatureNodes == 0 {
		return newError(ReasonType, wire.ErrType)
	}
	if err := t.nodes.Start(f.Payload); err != nil {
		return newError(ReasonFrame, err)
	}
	t.announceNodes()
	return nil
}

// announceNodes sends the list if it has changed.
func (t *native) announceNodes() {
	if f := t.nodes.Update(t.cfg.Nodes); f != nil {
		t.sendControl(f)
		t.Flush()
	}
}
