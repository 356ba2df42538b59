package cluster

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// sampledNonVoters is how many non-voters a node asks, besides the voters, when it looks for the leader.
const sampledNonVoters = 3

// DropoutDetector finds out why a node misses its renewals: the whole cluster is electing, or the node has dropped out of it. Its
// results are hints for sending clients and backends elsewhere. Only the leases decide who may run a room.
type DropoutDetector struct {
	table  *placement.Table
	roster *roster
	keeper *leaseKeeper
	ask    func(context.Context, []placement.Lease) []NodeStatus
	now    func() time.Time

	dropout     atomic.Pointer[Dropout]
	peersLeader string // the leader that a surveyed node heard at the last survey, if any; owned by Run
	isHeardHere bool   // a node that heard the leader at the last survey is in this node's region; owned by Run
}

// Dropout describes a node that misses its renewals, although the cluster does not appear to be electing a leader. It says whether a peer
// still gets its lease renewed, whether other nodes may be serving, and which nodes this one still reaches.
type Dropout struct {
	// PeerIsRenewed is true if a peer is known to have a leader and a fresh lease. If it is false, the node reaches no majority of
	// the voters. It cannot know whether they are down or cut off.
	PeerIsRenewed bool
	// OthersMayServe is true if PeerIsRenewed is, or if a majority of the voters neither answers nor refuses connections. Otherwise
	// enough voters have answered or refused to show that no node has a leader.
	OthersMayServe bool
	// Reached lists this node and the peers that still answer. If any peer answers, it also lists the peers that were not asked.
	Reached []wire.LeaseID
}

// NewDropoutDetector returns the DropoutDetector of a node. The caller must call Run after the node has joined.
func NewDropoutDetector(n *Node) *DropoutDetector {
	return &DropoutDetector{table: n.table, roster: n.roster, keeper: n.keeper, ask: n.statusOfAll, now: n.cfg.Now}
}

// dropoutTimes holds the time limits of a DropoutDetector, which are derived from Raft's timeouts. The leader sends a heartbeat at least
// five times within the heartbeat timeout.
type dropoutTimes struct {
	heard  time.Duration // a node hears the leader if its last contact is more recent
	silent time.Duration // exceeds heard by more than a heartbeat interval, so no peer still hears a leader that has died
	survey time.Duration // how long the peers have to answer
}

func (s *DropoutDetector) times() dropoutTimes {
	timing := raftTiming(s.roster.state.get().Cluster.Profile)
	if r := s.roster.replica(); r != nil {
		timing = r.Timing() // differs after a change of the profile
	}
	return dropoutTimes{
		heard:  timing.Heartbeat * 40 / 100,
		silent: timing.Heartbeat * 75 / 100,
		survey: timing.LeaderLease + 150*time.Millisecond, // includes the handshakes of a new connection
	}
}

// Dropout returns the Dropout that the last survey of the peers' statuses has found. It returns nil while the node's lease is renewed, or
// the whole cluster is electing.
func (s *DropoutDetector) Dropout() *Dropout {
	if d := s.dropout.Load(); d != nil && s.missesRenewals() {
		return d
	}
	return nil
}

// HearsLeader reports whether this node has heard from the leader within 40% of the heartbeat timeout, and misses no renewal of its lease.
// A proposal should then commit at once.
func (s *DropoutDetector) HearsLeader() bool {
	return s.silence() < s.times().heard && !s.missesRenewals()
}

// missesRenewals reports whether a renewal of this node's lease is overdue: none has come for the renewal interval plus a round trip and a
// tick. A stuck table counts too, because the node is then about to give up its lease.
func (s *DropoutDetector) missesRenewals() bool {
	t := s.roster.state.times()
	return s.keeper.sinceRenewal() > t.Renew+t.RoundTrip+t.Tick || s.keeper.tableStuck()
}

// silence returns the time since the node last heard from a leader, or one hour if it knows no leader.
func (s *DropoutDetector) silence() time.Duration {
	if r := s.roster.replica(); r != nil {
		if _, known := r.Leader(); known {
			return s.now().Sub(r.LastContact())
		}
	}
	return time.Hour
}

// awaitSilence waits until the leader is heard again or has been silent for limit, and reports whether it was silent. Only a survey
// that begins after that silence can show that this node has lost the leader, and an earlier survey would delay that one.
func (s *DropoutDetector) awaitSilence(ctx context.Context, limit time.Duration) bool {
	for began := s.now(); ctx.Err() == nil; {
		silence := s.silence()
		if silence >= limit {
			return true
		}
		wasHeardMeanwhile := silence <= s.now().Sub(began)
		if wasHeardMeanwhile {
			return false
		}
		chans.Sleep(ctx, min(limit-silence, retryInterval))
	}
	return false
}

// Run surveys the peers' statuses while the leader is silent or renewals are missing, and each time tries a renewal on a new connection to
// the leader. It publishes a Dropout and calls onDropout if the node has lost the leader, is stuck on its disk, or has fallen behind in
// three surveys in a row that found a peer with a fresh lease. Otherwise it clears the Dropout. It returns when ctx is canceled.
func (s *DropoutDetector) Run(ctx context.Context, onDropout func()) {
	var renewals sync.WaitGroup
	defer renewals.Wait()
	t := s.times()
	for behind, askAll := 0, false; ctx.Err() == nil; {
		if left := t.silent - s.silence(); left > 0 && !s.missesRenewals() {
			behind, askAll = 0, false
			s.dropout.Store(nil)
			chans.Sleep(ctx, min(left, t.heard))
			continue
		}

		grantsBefore := s.keeper.stats.Renewals.Load()
		leader, _ := s.roster.leader()
		leader = cmp.Or(leader, s.peersLeader)
		if leader != "" && leader != s.roster.self {
			renewals.Go(func() { s.keeper.renewOnFreshConnection(ctx, leader) })
		}

		wasSilent := s.awaitSilence(ctx, t.silent)
		d, hasMajority := s.survey(ctx, askAll)
		if ctx.Err() != nil { // the missing answers say nothing about the peers
			return
		}

		// Decide whether the next survey asks all peers. It does if no majority of the voters has answered, because only the other nodes can then
		// show whether there is a leader. If a sample has shown a renewed peer, the node keeps asking that sample.
		askAll = !hasMajority && (askAll || !d.PeerIsRenewed)

		// Count the surveys in a row in which this node lags behind a renewed peer. A new leader resets the count. So does any newly granted
		// renewal while the table advances, because far from the leader a renewal can seem overdue at every check.
		keepsUp := s.keeper.stats.Renewals.Load() > grantsBefore && !s.keeper.tableStuck()
		successor, known := s.roster.leader()
		hasNewLeader := known && leader != "" && successor != leader
		behind++
		if keepsUp || hasNewLeader || !d.PeerIsRenewed {
			behind = 0
		}

		lostLeader := wasSilent && s.silence() >= t.silent && (d.PeerIsRenewed && !s.expectsHandOver() || !hasMajority)
		// The node is stuck, and so a dropout at once, if its table is stuck on the disk while a peer still gets renewals. A table that only
		// waits for entries does not count, because it often continues when Raft replaces its connection.
		isStuck := d.PeerIsRenewed && s.keeper.tableStuck() && s.roster.replica().WaitsForDisk()
		keepsLagging := behind > 2 // a few lost packets, or an election, also delay a renewal
		if lostLeader || isStuck || keepsLagging {
			s.dropout.Store(d)
			onDropout()
		} else {
			s.dropout.Store(nil)
		}
	}
}

// expectsHandOver reports whether this node's whole region has lost a leader that is in another region. That leader's cutWatch then
// hands over to a voter that reaches this node, before the renewals have been missing for three surveys.
func (s *DropoutDetector) expectsHandOver() bool {
	return !s.isHeardHere && !s.sharesRegion(s.peersLeader)
}

func (s *DropoutDetector) sharesRegion(node string) bool {
	peer, _ := s.table.NodeInfo(node)
	self, _ := s.table.NodeInfo(s.roster.self)
	return peer.Region == self.Region
}

// sample splits the nodes' leases into those of the nodes to ask in a survey, and the rest. It picks this node, the voters, the first few
// non-voters after this node in the list, and one other node of its region. In an election all nodes survey at once, and a connection
// between each pair would starve the voters.
func (s *DropoutDetector) sample(leases []placement.Lease, roles map[string]string) (asked, rest []placement.Lease) {
	own := max(0, slices.IndexFunc(leases, func(l placement.Lease) bool { return l.ID == s.keeper.holder.leaseID() }))
	leases = slices.Concat(leases[own:], leases[:own])
	neighbour := slices.IndexFunc(leases, func(l placement.Lease) bool { return l.Node != s.roster.self && s.sharesRegion(l.Node) })

	others := 0
	for i, l := range leases {
		switch {
		case l.ID == s.keeper.holder.leaseID() || roles[l.Node] == "voter":
			asked = append(asked, l)
		case others < sampledNonVoters || i == neighbour:
			asked = append(asked, l)
			others++
		default:
			rest = append(rest, l)
		}
	}
	return asked, rest
}

// survey asks all peers, or a sample, for their status, and returns a Dropout built from the answers, and whether a majority of the voters
// has answered. It also saves which leader the peers hear, and whether a node in this node's region hears that leader.
// A survey always lasts until its timeout, so that a leader that the peers have just elected has time to reach this node too.
func (s *DropoutDetector) survey(ctx context.Context, askAll bool) (_ *Dropout, hasMajority bool) {
	t := s.times()
	ctx, cancel := context.WithTimeout(ctx, t.survey)
	defer cancel()

	d := &Dropout{}
	answered, leaderless := []string{}, []string{}
	asked := s.table.Leases()
	var rest []placement.Lease
	if !askAll {
		asked, rest = s.sample(asked, s.roster.roles())
	}

	statuses := s.ask(ctx, asked)
	silent := []string{}
	for _, st := range statuses {
		if st.Error != "" && !st.isDown {
			silent = append(silent, st.Node)
		}
	}

	peers := slices.DeleteFunc(statuses, func(st NodeStatus) bool { return st.Error != "" })
	s.peersLeader = ""
	s.isHeardHere = false
	for _, st := range peers {
		d.Reached = append(d.Reached, st.Lease)
		answered = append(answered, st.Node)
		if st.hearsLeader(t.heard) {
			s.peersLeader = st.Leader
			s.isHeardHere = s.isHeardHere || s.sharesRegion(st.Node)
		} else {
			leaderless = append(leaderless, st.Node)
		}
	}

	// Set PeerIsRenewed if a peer hears the leader and has a fresh lease, unless a majority of the voters has no leader. A leader that has
	// lost its majority is still heard for a moment by the nodes on its side.
	d.PeerIsRenewed = !s.isMajority(leaderless) && hasRenewedPeer(s.roster.self, peers, t.heard, s.roster.state.times())
	d.OthersMayServe = d.PeerIsRenewed || s.isMajority(silent)
	if len(answered) > 1 {
		for _, l := range rest {
			d.Reached = append(d.Reached, l.ID)
		}
	}

	<-ctx.Done()
	return d, s.isMajority(answered)
}

// isMajority reports whether nodes has more than half of the voters.
func (s *DropoutDetector) isMajority(nodes []string) bool {
	lead := 0
	for node, role := range s.roster.roles() {
		if role == "voter" && slices.Contains(nodes, node) {
			lead++
		} else if role == "voter" {
			lead--
		}
	}
	return lead > 0
}

func (st NodeStatus) hearsLeader(within time.Duration) bool {
	return st.Leader != "" && st.LastContact >= 0 && st.LastContact < within.Milliseconds()
}

// hasRenewedPeer reports whether another node that is not draining hears a leader other than this node, and has a fresh lease. The leader
// renews its own lease without a call, even if it is too slow to renew any other, so the leader counts only if no follower has answered.
func hasRenewedPeer(self string, answers []NodeStatus, heard time.Duration, leases Times) bool {
	peers := slices.DeleteFunc(slices.Clone(answers), func(st NodeStatus) bool { return st.Node == self || st.Draining })
	if len(peers) > 1 {
		peers = slices.DeleteFunc(peers, func(st NodeStatus) bool { return st.Node == st.Leader })
	}
	return slices.ContainsFunc(peers, func(st NodeStatus) bool {
		hears := st.hearsLeader(heard) && st.Leader != self
		return hears && st.LeaseLeft > (leases.Lease-2*leases.Renew).Milliseconds()
	})
}
