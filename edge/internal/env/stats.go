package env

import (
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/histogram"
	"github.com/trunkline-edge/trunkline/internal/ratelimit"
)

// Stats holds the counters and gauges of a router. Package edge maps them to metric names.
type Stats struct {
	Sessions, RemoteSessions   atomic.Int64
	TunnelConns, OutboundFlows atomic.Int64

	Joins, JoinsRefused, JoinsTimedOut, JoinsRateLimited atomic.Uint64
	Creates, CreatesRetried, CreatesTimedOut             atomic.Uint64
	JoinTime, CreateTime                                 histogram.Histogram

	FramesDown, FramesUp, Broadcasts, Kicks              atomic.Uint64
	WaitsForSpace, WaitsForBackend                       atomic.Uint64
	DroppedNotOwner, DroppedNoSession, DroppedStaleEpoch atomic.Uint64
	DroppedNotReady, DroppedTooBig                       atomic.Uint64 // unreliable messages only
	ResentToClients, ResentToBackends                    atomic.Uint64
	StreamHoles, Unacked                                 atomic.Uint64

	Placements, RowsRemoved, RoomsReleased, ProposalsFailed atomic.Uint64
	Takeovers, BackendsGone, AcceptsFailed, Panics          atomic.Uint64
	TunnelsRefused, TunnelsEnded                            ratelimit.Tally
	MovesDone, MovesFailed                                  ratelimit.Tally // by cause

	BatchesFromOwner, BatchesToOwner, FlowsBroken, FlowsCut    atomic.Uint64
	NotOwnerSent, NotOwnerReceived, StaleEpochs, WaitsForTable atomic.Uint64
	Backlogs, SyncsTimedOut, NoticesRejected                   atomic.Uint64

	Holds, HoldsExpired    atomic.Uint64
	HoldTotal, HoldLongest atomic.Int64 // in nanoseconds
}

// ObserveHold records how long the sessions of a room waited for a backend.
func (s *Stats) ObserveHold(d time.Duration) {
	s.Holds.Add(1)
	s.HoldTotal.Add(int64(d))
	for {
		longest := s.HoldLongest.Load()
		if int64(d) <= longest || s.HoldLongest.CompareAndSwap(longest, int64(d)) {
			return
		}
	}
}
