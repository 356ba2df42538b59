package server

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/trust"
)

func (n *node) listMembers(*http.Request) (any, error) {
	leader, _ := n.cluster.Leader()
	var out []admin.Member
	for _, m := range n.cluster.Members() {
		a := admin.Member{
			NodeID: m.Node, Number: m.Number, Boot: m.Boot, LeaseID: uint64(m.Lease), Region: m.Region, NodeAddr: m.NodeAddr, GossipAddr: m.GossipAddr,
			Version: m.Version, Status: m.Status, Role: m.Role, Leader: m.Node == leader, Draining: m.Draining, LeaseMillis: -1, Lag: m.Lag,
		}
		if m.LeaseLeft >= 0 {
			a.LeaseMillis = m.LeaseLeft.Milliseconds()
		}
		if m.Revoked {
			a.Status = "revoked"
		}
		out = append(out, a)
	}
	slices.SortStableFunc(out, func(a, b admin.Member) int { return cmp.Compare(a.NodeID, b.NodeID) })
	return admin.MemberList{Members: emptyIfNil(out)}, nil
}

func (n *node) clusterStatus(r *http.Request) (any, error) {
	info := n.cluster.Table().Cluster()
	out := admin.ClusterStatus{
		Cluster: info.Name, Incarnation: hex.EncodeToString(info.Incarnation[:]), Generation: info.Generation,
		Region: info.Region, AskedAt: n.cfg.NodeID, MaxVoters: n.cfg.MaxVoters, Term: n.cluster.OwnStatus().Term,
		Level: n.cluster.Table().Level(), Voters: []string{}, Nodes: []admin.NodeStatus{},
		Profile: profileNames[cluster.ProfileOf(n.cluster).Chosen()],
	}
	out.Leader, _ = n.cluster.Leader()
	for _, p := range n.cluster.Peers() {
		if p.Voter {
			out.Voters = append(out.Voters, p.Node)
		}
	}
	for _, st := range n.cluster.Status(r.Context()) {
		out.Nodes = append(out.Nodes, describeNode(st))
	}
	out.Nodes = append(out.Nodes, describeDeadServers(n.cluster.Members())...)
	out.Summarize()
	return out, nil
}

// describeDeadServers returns a status entry for each Raft server that has no lease and so cannot be queried.
func describeDeadServers(members []cluster.Member) (out []admin.NodeStatus) {
	for _, m := range members {
		if m.Lease != 0 || m.Role == "" {
			continue
		}
		status := m.Status
		if m.Revoked {
			status = "revoked"
		}
		out = append(out, admin.NodeStatus{
			NodeID: m.Node, Role: m.Role, ContactMillis: -1, Links: []admin.Link{},
			Error: fmt.Sprintf("%s: its lease has expired, but it is still a Raft %s", status, m.Role),
		})
	}
	return out
}

func describeNode(st cluster.NodeStatus) admin.NodeStatus {
	var extra admin.NodeStatus
	if len(st.Extra) > 0 && json.Unmarshal(st.Extra, &extra) != nil && st.Error == "" {
		st.Error = "invalid status response; check the node's version"
	}
	return admin.NodeStatus{
		NodeID: st.Node, Error: st.Error, LeaseID: uint64(st.Lease), Region: st.Region, Version: st.Version, Role: st.Role, Leader: st.Leader, Term: st.Term,
		LastIndex: st.LastIndex, CommitIndex: st.CommitIndex, AppliedIndex: st.AppliedIndex, ContactMillis: st.LastContact,
		LeaseHeld: st.LeaseLeft > 0, LeaseMillis: max(0, st.LeaseLeft), Level: st.Level,
		Draining: extra.Draining, Sessions: extra.Sessions, Tunnels: extra.Tunnels, Links: emptyIfNil(extra.Links), SyncMillis: extra.SyncMillis,
		NeedsRestart: extra.NeedsRestart,
	}
}

// extraStatus returns the status fields that package cluster cannot fill in itself, such as whether the node is draining.
func (n *node) extraStatus() json.RawMessage {
	extra := admin.NodeStatus{Draining: n.mark.IsSet(), SyncMillis: longestSyncMillis(n.cluster), NeedsRestart: cluster.ProfileOf(n.cluster).NeedsRestart()}
	if n.joined.Load() != nil {
		extra.Sessions, extra.Tunnels, extra.Links = n.router.Sessions(), n.router.Tunnels(), n.links()
	}
	text, _ := json.Marshal(extra) // encoding a NodeStatus cannot fail
	return text
}

func (n *node) links() []admin.Link {
	var out []admin.Link
	for _, p := range n.router.Peers() {
		s, ok := n.cluster.Table().Lease(p.Lease)
		if !ok {
			continue // the peer's lease has expired
		}
		l := admin.Link{Peer: s.Node, Connected: p.Connected == p.Links, Unacked: p.Unacked, Breaks: p.Breaks, Since: p.Since}
		if l.Connected {
			l.Via, l.Since = n.cluster.Relay(p.Lease)
		}
		out = append(out, l)
	}
	return out
}

func (n *node) listPeers(*http.Request) (any, error) {
	out := admin.Peers{Term: n.cluster.OwnStatus().Term, Peers: []admin.Peer{}}
	out.Leader, _ = n.cluster.Leader()
	for _, p := range n.cluster.Peers() {
		out.Peers = append(out.Peers, admin.Peer{
			ServerID: p.Server, NodeID: p.Node, Addr: p.Addr, Voter: p.Voter, Leader: p.Leader, Self: p.Node == n.cfg.NodeID, ContactMillis: p.LastContact,
		})
	}
	return out, nil
}

// membershipTimeout is the time limit for a membership change, including the wait for a leader.
const membershipTimeout = 30 * time.Second

func (n *node) leave(r *http.Request) (any, error) {
	// Finish leaving the cluster even if the operator disconnects.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), membershipTimeout)
	defer cancel()
	err := n.leaveCluster(ctx)
	return admin.RemovedNode{NodeID: n.cfg.NodeID}, apiError(err)
}

// removeNodeEndpoint returns an endpoint that calls remove with the {node} path parameter.
func removeNodeEndpoint(remove func(ctx context.Context, node string) error) admin.Endpoint {
	return func(r *http.Request) (any, error) {
		name := strings.ToLower(r.PathValue("node"))
		if !nodeNamePattern.MatchString(name) {
			return nil, admin.BadRequest.Errorf("invalid node name %.64q; see 'trunkline members'", name)
		}
		ctx, cancel := context.WithTimeout(r.Context(), membershipTimeout)
		defer cancel()
		return admin.RemovedNode{NodeID: name}, apiError(remove(ctx, name))
	}
}

func (n *node) writeSnapshot(w io.Writer) error {
	_, err := n.cluster.SnapshotSave(w)
	return apiError(err)
}

func (n *node) listKeys(r *http.Request) (any, error) {
	states, err := n.cluster.KeyStatus(r.Context())
	if err != nil {
		return nil, apiError(err)
	}
	out := admin.KeyList{Cluster: n.cluster.Table().Cluster().Name, Keys: []admin.Key{}, Members: []admin.KeyMember{}}
	members := make(map[string]*admin.KeyMember)
	member := func(name string) *admin.KeyMember {
		if members[name] == nil {
			members[name] = &admin.KeyMember{NodeID: name, Keys: []string{}}
		}
		return members[name]
	}
	for _, k := range states {
		id := string(k.ID)
		out.Keys = append(out.Keys, admin.Key{ID: id, Primary: slices.Contains(k.Primary, n.cfg.NodeID), Missing: emptyIfNil(k.Missing)})
		for _, name := range k.Has {
			member(name).Keys = append(member(name).Keys, id)
		}
		for _, name := range k.Primary {
			member(name).Primary = id
		}
		for _, name := range k.Silent {
			member(name).Error = "no response"
		}
	}
	for _, m := range members {
		out.Members = append(out.Members, *m)
	}
	slices.SortFunc(out.Members, func(a, b admin.KeyMember) int { return cmp.Compare(a.NodeID, b.NodeID) })
	return out, nil
}

func (n *node) createInvite(r *http.Request) (any, error) {
	var req admin.InviteRequest
	if err := admin.Decode(r, &req); err != nil {
		return nil, err
	}
	invite, expires, err := n.cluster.Invite(r.Context(), time.Duration(req.TTLSeconds)*time.Second)
	if err != nil {
		return nil, apiError(err)
	}
	return admin.Created{Result: admin.Invite{Invite: invite.Reveal(), Expires: expires.UTC().Truncate(time.Second)}}, nil
}

func (n *node) addKey(r *http.Request) (any, error) {
	var req admin.AddKeyRequest
	if err := admin.Decode(r, &req); err != nil {
		return nil, err
	}
	var secret *trust.Secret
	if req.Secret != "" {
		s, err := trust.ParseSecret(req.Secret)
		if err != nil {
			return nil, apiError(err)
		}
		secret = &s
	}
	id, err := n.cluster.KeyAdd(r.Context(), secret)
	return admin.Created{Result: admin.KeyID{ID: string(id)}}, apiError(err)
}

var keyIDPattern = regexp.MustCompile(`^[[:graph:]]{1,64}$`)

// withKey wraps an endpoint that takes the ID of a cluster secret. The wrapper reads and validates the {id} path parameter.
func withKey(endpoint func(context.Context, trust.KeyID) (any, error)) admin.Endpoint {
	return func(r *http.Request) (any, error) {
		id := strings.ToLower(r.PathValue("id"))
		if !keyIDPattern.MatchString(id) {
			return nil, admin.BadRequest.Errorf("invalid cluster secret ID; see 'trunkline key status'")
		}
		return endpoint(r.Context(), trust.KeyID(id))
	}
}

func (n *node) useKey(ctx context.Context, id trust.KeyID) (any, error) {
	return admin.KeyID{ID: string(id)}, apiError(n.cluster.KeyUse(ctx, id))
}

func (n *node) dropKey(ctx context.Context, id trust.KeyID) (any, error) {
	return nil, apiError(n.cluster.KeyDrop(ctx, id))
}
