package faultnet

import (
	"cmp"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/netsim"
)

// The regions of a World, named after the airports of Frankfurt, Washington and Sydney.
const (
	FRA = "fra"
	IAD = "iad"
	SYD = "syd"
)

// LastMile is the round trip between a player and the rest of the player's region.
const LastMile = 15 * time.Millisecond

var roundTrips = map[[2]string]time.Duration{
	{FRA, IAD}: 90 * time.Millisecond,
	{IAD, SYD}: 200 * time.Millisecond,
	{FRA, SYD}: 280 * time.Millisecond,
}

// World describes the distances between the hosts of a Network. The zero value has the real round trips, and loses no packet.
type World struct {
	// Stretch multiplies the round trips between regions, so that a test can count them on a busy machine. The default is 1.
	Stretch int
	// Players are the hosts that are behind a last mile.
	Players []*Host
	// LongLoss and LastMileLoss are the fractions of packets that are lost in each direction, between regions and on a last mile.
	LongLoss, LastMileLoss float64
}

// RoundTrip returns the round trip between two regions. It is 0 within a region.
func (w World) RoundTrip(a, b string) time.Duration {
	return time.Duration(cmp.Or(w.Stretch, 1)) * roundTrips[[2]string{min(a, b), max(a, b)}]
}

// Path returns the delay and loss from one host to another. Pass it to [Network.SetPaths].
func (w World) Path(from, to *Host) netsim.Path {
	delay := w.RoundTrip(from.Region, to.Region) / 2
	arriving := 1.0
	if delay > 0 {
		arriving *= 1 - w.LongLoss
	}
	for _, h := range []*Host{from, to} {
		if slices.Contains(w.Players, h) {
			delay += LastMile / 2
			arriving *= 1 - w.LastMileLoss
		}
	}
	return netsim.Path{Delay: delay, Loss: 1 - arriving}
}
