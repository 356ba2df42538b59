package tunnel

import (
	"github.com/trunkline-edge/trunkline/wire"
)

// This file carries the frame Offer of wire.FeatureMore, in which each end of a tunnel lists the wire.MoreFeatures that it supports.

// These are the wire.MoreFeatures that a node and a backend list in their Offer frames.
const (
	nodeOffer    = wire.MoreRetries | wire.MoreFetch | wire.MorePostRegions | wire.MoreStoreTerms
	backendOffer = wire.MoreRetries | wire.MoreFetch | wire.MorePostRegions | wire.MoreStoreTerms
)

func offerFrame(features wire.MoreFeatures) *wire.Frame {
	return &wire.Frame{Type: wire.Offer, Payload: features.Append(nil)}
}

func nodeOfferFrame(cluster wire.Incarnation) *wire.Frame {
	offer := nodeOffer
	if cluster == (wire.Incarnation{}) { // only a cluster has terms
		offer &^= wire.MoreStoreTerms
	}
	return &wire.Frame{Type: wire.Offer, Payload: wire.AppendNodeOffer(nil, offer, cluster)}
}

func (t *native) cluster() wire.Incarnation {
	if t.cfg.Cluster == nil {
		return wire.Incarnation{}
	}
	return t.cfg.Cluster()
}

// Cluster returns the incarnation of the node's cluster, or zero if the node is too old to tell.
func (a *Attachment) Cluster() wire.Incarnation { return a.cluster }

// Supports reports whether both the backend and its node have listed feature in their Offer frames.
func (a *Attachment) Supports(feature wire.MoreFeatures) bool { return a.more&feature != 0 }

func (t *native) Supports(feature wire.MoreFeatures) bool {
	return wire.MoreFeatures(t.more.Load())&feature != 0
}

func (t *legacy) Supports(wire.MoreFeatures) bool { return false }

func (t *native) handleOffer(f *wire.Frame) {
	t.more.Store(uint64(wire.DecodeOffer(f.Payload) & nodeOffer))
}
