package consensus

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Server is a replica in the raft configuration: its ID, and whether it votes.
//
// A server's ID doubles as its raft address, and Config.Dial looks up the network address. Raft needs stable addresses,
// because it rejects duplicates and records votes by address. Network addresses are not stable: two nodes may swap them
// across restarts.
type Server struct {
	ID    string
	Voter bool
}

func voterConfiguration(voters []string) (conf raft.Configuration) {
	for _, id := range voters {
		conf.Servers = append(conf.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	return conf
}

// Servers returns the replicas in raft's latest configuration, which may be uncommitted. It returns nil before Run.
func (r *Replica) Servers() []Server {
	rf := r.raft.Load()
	if rf == nil {
		return nil
	}
	return serversOf(rf.GetConfiguration().Configuration())
}

func serversOf(conf raft.Configuration) []Server {
	out := slices.Grow([]Server(nil), len(conf.Servers))
	for _, s := range conf.Servers {
		out = append(out, Server{string(s.ID), s.Suffrage == raft.Voter})
	}
	return out
}

// isVoter reports whether the server is a voter in the latest configuration. Before raft has started, it returns true for every server.
func (r *Replica) isVoter(id raft.ServerID) bool {
	rf := r.raft.Load()
	return rf == nil || slices.ContainsFunc(rf.GetConfiguration().Configuration().Servers, func(s raft.Server) bool {
		return s.ID == id && s.Suffrage == raft.Voter
	})
}

// HasServer reports whether the latest configuration contains a server with the given ID.
func (r *Replica) HasServer(id string) bool {
	return slices.ContainsFunc(r.Servers(), func(s Server) bool { return s.ID == id })
}

// Leader returns the ID of the current leader, if known.
func (r *Replica) Leader() (id string, ok bool) {
	rf := r.raft.Load()
	if rf == nil {
		return "", false
	}
	_, leader := rf.LeaderWithID()
	return string(leader), leader != ""
}

// changeConfiguration runs a raft configuration change and waits until it is committed. The what and id arguments only label
// the error, which may wrap ErrNotLeader or ErrUnknown.
func (r *Replica) changeConfiguration(ctx context.Context, what string, id string, do func(rf *raft.Raft) raft.IndexFuture) error {
	err := r.callRaft(ctx, func(rf *raft.Raft) error { return do(rf).Error() })
	if err != nil {
		return fmt.Errorf("%s server %s: %w", what, id, err)
	}
	return nil
}

// AddNonvoter adds a replica that receives the log but does not vote.
func (r *Replica) AddNonvoter(ctx context.Context, id string) error {
	return r.changeConfiguration(ctx, "add", id, func(rf *raft.Raft) raft.IndexFuture {
		return rf.AddNonvoter(raft.ServerID(id), raft.ServerAddress(id), 0, 0)
	})
}

// Promote turns a non-voter into a voter and waits for the commit, or returns an error if the server is unknown. Promote a replica only
// after it has caught up, because a lagging voter can delay commits.
func (r *Replica) Promote(ctx context.Context, id string) error {
	if !r.HasServer(id) {
		return fmt.Errorf("promote to voter: unknown server %q", id)
	}
	return r.changeConfiguration(ctx, "promote", id, func(rf *raft.Raft) raft.IndexFuture {
		return rf.AddVoter(raft.ServerID(id), raft.ServerAddress(id), 0, 0)
	})
}

// Demote turns a voter into a non-voter. A leader should transfer leadership before demoting itself.
func (r *Replica) Demote(ctx context.Context, id string) error {
	return r.changeConfiguration(ctx, "demote", id, func(rf *raft.Raft) raft.IndexFuture { return rf.DemoteVoter(raft.ServerID(id), 0, 0) })
}

// Remove removes a replica without notifying it. A leader should transfer leadership before removing itself.
func (r *Replica) Remove(ctx context.Context, id string) error {
	return r.changeConfiguration(ctx, "remove", id, func(rf *raft.Raft) raft.IndexFuture { return rf.RemoveServer(raft.ServerID(id), 0, 0) })
}

// TransferLeadership transfers leadership to the voter with the given ID and waits for the outcome, or returns an error if the ID is
// unknown. An empty ID selects the most up-to-date voter. Proposals fail with ErrNotLeader during the transfer.
func (r *Replica) TransferLeadership(ctx context.Context, to string) error {
	if to != "" && !r.HasServer(to) {
		return fmt.Errorf("transfer leadership: unknown server %q", to)
	}
	err := r.callRaft(ctx, func(rf *raft.Raft) error {
		if to == "" {
			return rf.LeadershipTransfer().Error()
		}
		return rf.LeadershipTransferToServer(raft.ServerID(to), raft.ServerAddress(to)).Error()
	})
	if err != nil {
		return fmt.Errorf("transfer leadership: %w", err)
	}
	return nil
}

// LastAck returns the send time of the latest request that replica id has acknowledged. If there is no such request yet,
// LastAck returns the time of this leader's election. It returns the current time for the leader's own ID, and the zero time
// on a follower.
func (r *Replica) LastAck(id string) time.Time {
	switch {
	case !r.IsLeader():
		return time.Time{}
	case id == r.cfg.ID:
		return r.cfg.Now()
	}
	return r.contacts.lastContact(id)
}

// AckedSince reports whether a replica has acknowledged a request that was sent after the given time. If so, the replica was
// still alive at that time.
func (r *Replica) AckedSince(id string, after time.Time) bool {
	return r.contacts.lastAck(id).After(after)
}

type contactTracker struct {
	mu          sync.Mutex
	leaderSince time.Time
	acked       map[raft.ServerID]time.Time // send time of the latest acknowledged request
}

func (c *contactTracker) reset(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leaderSince = now
	c.acked = map[raft.ServerID]time.Time{}
}

func (c *contactTracker) record(id raft.ServerID, sent time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.acked != nil && sent.After(c.acked[id]) {
		c.acked[id] = sent
	}
}

func (c *contactTracker) lastAck(id string) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.acked[raft.ServerID(id)]
}

func (c *contactTracker) lastContact(id string) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t := c.acked[raft.ServerID(id)]; t.After(c.leaderSince) {
		return t
	}
	return c.leaderSince
}
