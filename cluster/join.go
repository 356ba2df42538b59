package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/internal/base/backoff"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

const (
	minJoinBackoff   = 100 * time.Millisecond
	maxJoinBackoff   = time.Second
	joinTimeout      = 5 * time.Second  // timeout of one round of join calls
	probeTimeout     = 2 * time.Second  // timeout of a round of probes, or of a round before an existing replica starts
	maxJoinPeers     = 8                // maximum number of randomly chosen peers to call per round
	electionGrace    = 5 * time.Second  // how long a new node waits for a leader before it warns
	maxProbeInterval = 10 * time.Second // longest interval between calls to a join address that has never responded

	leaderPollInterval = 500 * time.Millisecond
)

// joiner sends rounds of join calls until the leader grants a lease. It runs at every start, even on an existing member.
//
// After the node has joined, the joiner repeats the call as a probe whenever lease renewals fail. A removed or revoked node
// receives no more log entries, so it must ask its peers whether it is still a member.
//
// Only the goroutine that calls run may modify the joiner's fields.
type joiner struct {
	node      *Node
	spawn     func(func(context.Context) error) // starts a task under Node.Run
	startTime time.Time

	replicaStarted bool
	admitted       bool // the leader has granted a lease
	seenCluster    bool // a peer already belongs to a cluster, so this node must not form one

	responded map[string]bool // addresses that have responded at least once
	nextProbe time.Time       // when to retry the join addresses that never responded; zero if all have

	rejectedSince map[rpc.Code]time.Time
	firstFailure  time.Time // time of the first failed round; electionGrace counts from here
	lastDuplicate time.Time // time of the last rejection with codeDuplicateNode
}

func newJoiner(n *Node, spawn func(func(context.Context) error)) *joiner {
	return &joiner{
		node: n, spawn: spawn, startTime: time.Now(), nextProbe: time.Now(),
		responded: map[string]bool{}, rejectedSince: map[rpc.Code]time.Time{},
	}
}

type joinResult struct {
	addr string
	resp *joinResponse // nil if the call failed
	err  error
}

func (r joinResult) failed() bool { return r.resp == nil }

// run sends rounds of join calls with backoff and acts on their responses, until ctx is done or the node must stop. It goes on after the
// node is admitted, to probe whether the node is still a member.
func (j *joiner) run(ctx context.Context) error {
	for pause := minJoinBackoff; ; pause = backoff.Next(pause, minJoinBackoff, maxJoinBackoff) {
		started := j.replicaStarted
		changed := j.node.roster.leaderChanged()
		results := j.sendRound(ctx)
		if err := cmp.Or(ctx.Err(), j.storeResponses(results), j.fatalError(results)); err != nil {
			return err
		}
		if err := j.handleResults(ctx, results); err != nil {
			return err
		}

		switch {
		case j.replicaStarted != started:
			continue
		case !j.admitted && pause > 2*minJoinBackoff:
			j.logFailure(results)
		}
		waitForChange(ctx, changed, pause)
	}
}

// sendRound sends one round of join calls and returns their results. A node that is not admitted yet calls its peers, or admits itself
// if it leads. An admitted node calls peers only if its lease renewals are overdue, or to retry join addresses that never responded. A node
// calls nobody while it is leaving, or before it has started the replica of a cluster that it forms.
func (j *joiner) sendRound(ctx context.Context) []joinResult {
	n := j.node
	switch {
	case !j.replicaStarted && n.state.get().Forming:
		return nil
	case !j.replicaStarted && n.state.get().Server != "":
		return j.callAll(ctx, probeTimeout, n.stale.isArmed(), n.roster.peerAddrs(), nil)
	case !j.admitted && n.leader.isLeader():
		return []joinResult{n.joinLocally(ctx)}
	case !j.admitted:
		return j.callAll(ctx, joinTimeout, false, j.samplePeers(), nil)
	case n.leaving.Load():
		return nil
	case j.renewalsOverdue():
		return j.callAll(ctx, probeTimeout, true, j.samplePeers(), nil)
	case j.nextProbe.IsZero() || time.Now().Before(j.nextProbe):
		return nil
	}

	// Probe the join addresses that never responded, and schedule another round if any still fails. An operator may have recovered the
	// cluster on the nodes at those addresses, while this node rejoined the cluster's generation from before the recovery.
	results := j.callAll(ctx, probeTimeout, true, nil, j.responded)
	j.nextProbe = time.Time{}
	if slices.ContainsFunc(results, joinResult.failed) {
		j.nextProbe = time.Now().Add(min(time.Since(j.startTime), maxProbeInterval))
	}
	return results
}

// renewalsOverdue reports whether the node has gone three renewal intervals without extending its lease.
func (j *joiner) renewalsOverdue() bool {
	times := j.node.state.times()
	until, _ := j.node.LeaseUntil()
	return time.Since(j.startTime) > 3*times.Renew && until.Sub(j.node.cfg.Now()) <= times.Lease-3*times.Renew
}

// samplePeers returns the addresses of up to maxJoinPeers random peers, followed by the leader's address.
func (j *joiner) samplePeers() []string {
	addrs := j.node.roster.peerAddrs()
	rand.Shuffle(len(addrs), func(a, b int) { addrs[a], addrs[b] = addrs[b], addrs[a] })
	_, leader, _ := j.node.roster.leaderAddr()
	return append(addrs[:min(len(addrs), maxJoinPeers)], leader)
}

// callAll sends concurrent join calls to addrs and Config.Join, omitting the addresses in skip, and returns the results sorted by address.
// It follows redirects to the leader. It cancels the remaining calls after timeout, a response with Final set, or a change of leader.
func (j *joiner) callAll(ctx context.Context, timeout time.Duration, probe bool, addrs []string, skip map[string]bool) []joinResult {
	n := j.node
	ctx, cancel := context.WithTimeout(ctx, timeout)
	var calls, watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel()

	leader, _ := n.Leader()
	ctx, stop := n.roster.untilOtherLeader(ctx, leader)
	defer stop()

	var (
		watch   sync.Once
		called  sync.Map
		call    func(addr string)
		mu      sync.Mutex
		results []joinResult
	)
	call = func(addr string) {
		_, duplicate := called.LoadOrStore(addr, true)
		if duplicate || skip[addr] || addr == "" || addr == n.roster.addr {
			return
		}
		calls.Go(func() {
			r := n.callJoin(ctx, addr, "", probe)
			switch {
			case r.failed():
			case r.resp.Final:
				cancel()
			case n.state.get().Server == "" && r.resp.Cluster.exists() && errors.Is(r.err, ErrNoLeader):
				watch.Do(func() { watcher.Go(func() { n.pollForOtherLeader(ctx, r); cancel() }) })
				fallthrough
			default:
				call(r.resp.LeaderAddr)
			}
			mu.Lock()
			defer mu.Unlock()
			results = append(results, r)
		})
	}

	for _, host := range slices.Concat(addrs, n.cfg.Join) {
		calls.Go(func() {
			for _, addr := range resolveJoinAddr(ctx, host) {
				call(addr)
			}
		})
	}
	calls.Wait()

	slices.SortFunc(results, func(a, b joinResult) int { return cmp.Compare(a.addr, b.addr) })
	return results
}

// pollForOtherLeader probes the follower that has sent redirect until it knows another leader or leads itself, or ctx ends. A node
// without a replica has no other way to learn of an election.
func (n *Node) pollForOtherLeader(ctx context.Context, redirect joinResult) {
	for chans.Sleep(ctx, leaderPollInterval) {
		r := n.callJoin(ctx, redirect.addr, "", true)
		if r.err == nil || !r.failed() && r.resp.LeaderAddr != "" && r.resp.LeaderAddr != redirect.resp.LeaderAddr {
			return
		}
	}
}

// resolveJoinAddr looks up a host or host:port, and returns each of its addresses as IP:port, with the default node port if none is given.
// If the lookup fails, it returns the unresolved name with the port, because Config.Network may still be able to dial it.
func resolveJoinAddr(ctx context.Context, hostPort string) (addrs []string) {
	if hostPort == "" {
		return nil
	}
	host, port, err := net.SplitHostPort(hostPort)
	if err != nil {
		host, port = hostPort, defaultNodePort
	}

	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // LookupHost would ignore the cancellation of ctx
	if err != nil || strings.Contains(host, ":") {               // the lookup drops the zone of an IPv6 address
		return []string{net.JoinHostPort(host, port)}
	}
	for _, ip := range ips {
		addrs = append(addrs, net.JoinHostPort(ip.Unmap().String(), port))
	}
	return addrs
}

func (n *Node) newJoinRequest(probe bool) (joinRequest, error) {
	s := n.state.get()
	position, err := n.roster.logPosition()
	return joinRequest{
		RunID: n.admitter.runID, Probe: probe, Cluster: s.Cluster, Server: s.Server, Position: position,
		Region: n.cfg.Region, NodeAddr: n.roster.addr, GossipAddr: n.GossipAddr(), Level: n.cfg.Level,
	}, err
}

// callJoin sends one join call to addr and returns the response. The result has an error if the call fails or is refused, or if the
// responder's cluster or log conflicts with this node's. An empty nodeID accepts any node. Only a failed call leaves the response nil.
func (n *Node) callJoin(ctx context.Context, addr, nodeID string, probe bool) joinResult {
	var resp joinResponse
	req, err := n.newJoinRequest(probe)
	if err == nil {
		resp, err = methodJoin.Call(ctx, n.roster.client, addr, nodeID, req)
	}
	if err != nil {
		return joinResult{addr: addr, err: err}
	}

	err = n.compareCluster(addr, resp.Cluster)
	if err == nil {
		err = n.stale.compareLog(resp.Node, resp.Position)
	}
	if err == nil && resp.Error != nil {
		err = resp.Error
	}
	return joinResult{addr, &resp, err}
}

// joinLocally admits this node without an RPC, within joinTimeout, and returns the result as if it had called itself. The node must lead.
func (n *Node) joinLocally(ctx context.Context) joinResult {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	resp := joinResponse{Node: n.cfg.NodeID, Cluster: n.state.get().Cluster}
	req, err := n.newJoinRequest(false)
	if err == nil {
		resp.joinGrant, err = n.admitter.admit(ctx, n.gate.selfPeer(), req)
	}
	return joinResult{n.roster.addr, &resp, err}
}

// storeResponses records which addresses have responded in a round, and installs any key file that they sent. Until the node is admitted,
// it also keeps the gossip addresses of the responders from this cluster as seeds.
func (j *joiner) storeResponses(results []joinResult) error {
	n := j.node
	var seeds []string
	for _, r := range results {
		if r.failed() {
			continue
		}
		j.responded[r.addr] = true
		if r.resp.GossipAddr != "" && r.resp.Cluster == n.state.get().Cluster {
			seeds = append(seeds, r.resp.GossipAddr)
		}
		if r.resp.KeyFile != nil {
			if err := n.keys.InstallKeyFile(r.resp.KeyFile); err != nil {
				return err
			}
		}
	}

	if len(seeds) > 0 && !j.admitted {
		n.joinSeeds.Store(&seeds)
	}
	return nil
}

// handleResults acts on a round of join responses, unless the node is already admitted or still lacks the key file. It accepts a lease if
// a response grants one. Otherwise it tries to bootstrap a cluster if the node has none, or starts the node's replica, whose vote may be
// needed to elect a leader. It holds the replica back while the node may be a clone, or a peer may yet report a newer log.
func (j *joiner) handleResults(ctx context.Context, results []joinResult) error {
	n := j.node
	granted := slices.IndexFunc(results, func(r joinResult) bool { return r.err == nil && r.resp.Lease != 0 })
	switch {
	case j.admitted || n.keys.HasOnlyInvite():
		return nil
	case granted >= 0:
		return j.acceptGrant(ctx, results[granted].resp)
	case !n.state.get().Cluster.exists():
		return j.bootstrap(ctx, results)
	case n.state.get().Server == "" || time.Since(j.lastDuplicate) < duplicateWindow:
		return nil // the node has no replica, or may be a clone of another node and must not vote
	case n.stale.isArmed() && slices.ContainsFunc(results, joinResult.failed) && time.Since(j.startTime) < probeTimeout:
		return nil // let peers report a newer log before this sole voter elects itself
	}
	return j.startReplicaOnce(ctx) // the cluster may need this replica's vote to elect a leader
}

// acceptGrant marks the node as admitted, saves the leader's join response in the state file, and starts the replica if necessary. It then
// starts the tasks that renew the granted lease, complete the membership, verify the node's address, and log each expiry of the lease.
func (j *joiner) acceptGrant(ctx context.Context, resp *joinResponse) error {
	n := j.node
	j.admitted = true
	n.admitter.bootstrap.Store(nil)
	n.joinSeeds.Store(nil) // from now on, gossip seeds come from the table

	err := n.state.update(func(s *nodeState) {
		s.Cluster = resp.Cluster
		s.Server = resp.Server
		s.PinnedAt = cmp.Or(s.PinnedAt, uint64(resp.Lease))
		s.setPeerAddr(resp.Node, resp.NodeAddr, uint64(resp.Lease))
	})
	if err == nil {
		err = j.startReplicaOnce(ctx)
	}
	if err != nil {
		return err
	}

	// Start renewing at once, because the lease could otherwise expire while the replica catches up with the log.
	j.spawn(func(ctx context.Context) error { return n.keeper.renewLoop(ctx, resp.Lease) })
	j.spawn(func(ctx context.Context) error { return n.becomeMember(ctx, resp) })
	j.spawn(func(ctx context.Context) error { return n.verifyAddress(ctx, resp.Lease) })
	j.spawn(func(ctx context.Context) error {
		if err := n.WaitJoined(ctx); err != nil {
			return err
		}
		return n.keeper.logLapses(ctx)
	})
	return nil
}

func (j *joiner) startReplicaOnce(ctx context.Context) error {
	if j.replicaStarted {
		return nil
	}
	j.replicaStarted = true
	return j.node.startReplica(ctx, j.spawn)
}

func (j *joiner) logFailure(results []joinResult) {
	n := j.node
	if b := n.admitter.bootstrap.Load(); b != nil && b.waitingFor != "" {
		n.limitedLog.Log(slog.LevelInfo, "bootstrap", "waiting to form the cluster", "for", b.waitingFor)
		return
	}

	var reasons []string
	onlyLeaderMissing := true
	for _, r := range results {
		if r.err != nil && !errors.Is(r.err, context.Canceled) {
			reasons = append(reasons, r.describeError())
			onlyLeaderMissing = onlyLeaderMissing && errors.Is(r.err, ErrNoLeader)
		}
	}
	if _, elected := n.Leader(); elected && len(reasons) == 0 { // the round was canceled because a leader was elected
		return
	}

	j.firstFailure = cmp.Or(j.firstFailure, time.Now())
	isNew := onlyLeaderMissing && !n.state.get().Joined
	electsItself := len(reasons) == 0 && n.WaitingFor() == ""
	if (isNew || electsItself) && time.Since(j.firstFailure) < electionGrace { // in both cases, it is normal to have no leader for a moment
		return
	}

	if len(reasons) == 0 { // no call has failed, as when there is nobody to call
		reasons = append(reasons, ErrNoLeader.Error())
	}
	n.limitedLog.Warn(cmp.Or(n.WaitingFor(), "this node has not joined the cluster yet")+"; retrying", "err", strings.Join(reasons, "; "))
}

// describeError formats r.err for an operator. It adds the called address, and a hint if the port does not seem to be a node port.
func (r joinResult) describeError() string {
	text := describeCallError(r.err)
	if !strings.Contains(text, r.addr) {
		text = r.addr + ": " + text
	}
	if _, notTLS := errors.AsType[tls.RecordHeaderError](r.err); notTLS || errors.Is(r.err, io.EOF) {
		text += " (check that this is a node port, " + defaultNodePort + " by default, and not the gossip or client port)"
	}
	return text
}
