package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/placement"
)

// Limits of invites.
const (
	MinInvite = time.Minute
	MaxInvite = 7 * 24 * time.Hour
	// MaxInvites limits the invites in the table, including used and expired ones.
	MaxInvites = 256

	// inviteKept is how long an invite stays in the table after it has expired, so that a node learns why it is refused.
	inviteKept = 24 * time.Hour
	// invites is the prefix of the record names of invites.
	invites = "invites"
)

// ErrInvite is returned for a lifetime outside MinInvite and MaxInvite.
var ErrInvite = fmt.Errorf("an invite is valid for 1 minute to %d days", MaxInvite/(24*time.Hour))

// storedInvite is the record of an invite. Its name has the id of the invite's secret.
type storedInvite struct {
	Secret  string    `json:"secret"`
	Expires time.Time `json:"expires"`
	Node    string    `json:"node,omitempty"` // the node that has used the invite
	Key     []byte    `json:"key,omitempty"`  // hash of that node's public key
}

func inviteRecord(id trust.KeyID) string { return invites + "/" + string(id) }

// Invite makes an invite with which one new node can join until it expires.
func (n *Node) Invite(ctx context.Context, ttl time.Duration) (*trust.Invite, time.Time, error) {
	expires := n.cfg.Now().Add(ttl).Round(0)
	switch {
	case ttl < MinInvite || ttl > MaxInvite:
		return nil, expires, ErrInvite
	case n.Node() == 0:
		return nil, expires, ErrNotMember
	case len(n.table.Records(invites)) >= MaxInvites:
		return nil, expires, fmt.Errorf("invite a node: %w: there are %d invites, and each stays for a day after it has expired", placement.ErrFull, MaxInvites)
	}
	out := &trust.Invite{Cluster: n.keys.Name(), Lineage: n.place().Lineage, Secret: trust.NewSecret(), Addrs: []string{n.nodeAddr}}
	for _, l := range n.table.Leases() {
		if !slices.Contains(out.Addrs, l.NodeAddr) && len(out.Addrs) < trust.MaxInviteAddrs {
			out.Addrs = append(out.Addrs, l.NodeAddr)
		}
	}
	data, err := json.Marshal(storedInvite{Secret: out.Secret.Reveal(), Expires: expires})
	if err == nil {
		err = n.PutRecord(ctx, inviteRecord(out.Secret.ID()), data)
	}
	if err != nil {
		return nil, expires, fmt.Errorf("invite a node: %w", err)
	}
	return out, expires, nil
}

// readInvite returns an invite, and the version of its record.
func (n *Node) readInvite(name string) (i storedInvite, version uint64, ok bool) {
	r, ok := n.table.Record(name)
	if !ok {
		return i, 0, false
	}
	data, err := n.keys.Open(name, r.Data)
	if err == nil {
		err = json.Unmarshal(data, &i)
	}
	return i, r.Version, err == nil
}

// secretOf returns a secret that a node may prove when it enrols: one of the cluster, or that of an invite.
func (n *Node) secretOf(id trust.KeyID) (trust.Secret, bool) {
	if s, ok := n.keys.Secret(id); ok {
		return s, true
	}
	i, _, ok := n.readInvite(inviteRecord(id))
	if !ok {
		return trust.Secret{}, false
	}
	s, err := trust.ParseSecret(i.Secret)
	return s, err == nil
}

// redeem returns the key file for a node that has proved the secret of an invite. It binds the invite to the first such node. That
// node may repeat its request if the answer was lost.
func (n *Node) redeem(ctx context.Context, asked *trust.Asked) ([]byte, *trust.Refusal) {
	name, key := inviteRecord(asked.Key), trust.KeyHash(asked.Public)
	i, version, ok := n.readInvite(name)
	switch {
	case !ok:
		return nil, &trust.Refusal{Code: trust.InviteOver, Text: "it was cancelled"}
	case i.Node != "" && !bytes.Equal(i.Key, key[:]):
		return nil, &trust.Refusal{Code: trust.InviteOver, Text: fmt.Sprintf("node %q has already used it", i.Node)}
	case i.Node != "":
		return n.keys.File(), nil
	case n.cfg.Now().After(i.Expires):
		return nil, &trust.Refusal{Code: trust.InviteOver, Text: "it expired at " + i.Expires.UTC().Format(time.RFC3339)}
	}
	i.Node, i.Key = asked.NodeID, key[:]
	data, err := json.Marshal(i)
	if err == nil {
		err = n.commitRecord(ctx, &placement.PutRecord{Name: name, Expect: version, Data: n.keys.Seal(name, data)})
	}
	if err != nil {
		n.log.Warn("the use of an invite could not be stored", "peer", asked.NodeID, "err", err)
		return nil, &trust.Refusal{Code: trust.NotNow, Text: "the cluster could not store the use of the invite: ask again"}
	}
	n.log.Info("a node has used an invite, and gets the key file", "peer", asked.NodeID)
	return n.keys.File(), nil
}

// inviteOver returns the final error for a node with a rejected invite.
func inviteOver(why string) error {
	return final{fmt.Errorf("the invite in --join is not valid: %s; `trunkline invite` prints a new one", why)}
}

// checkInvite returns an error if this node's data and its invite belong to different clusters. The name alone does not show that,
// because all nodes that start alone use the same cluster name.
func (n *Node) checkInvite(m *member) error {
	i := n.cfg.Invite
	if i == nil || i.Cluster == n.keys.Name() && (!m.Only || m.Lineage == i.Lineage) {
		return nil
	}
	return fmt.Errorf("the data directory %s is that of another cluster (%s) than the invite in --join (%s): "+
		"to use the invite, start with an empty data directory; to keep the data, remove the invite", n.cfg.DataDir, n.keys.Name(), i.Cluster)
}

// cancelInvites makes all invites invalid.
func (n *Node) cancelInvites(ctx context.Context) error {
	if _, err := n.commit(ctx, &placement.DeleteRecords{Name: invites}); err != nil {
		return fmt.Errorf("cancel invites: %w", err)
	}
	return nil
}

// removeInvites removes invites that expired more than inviteKept ago or cannot be read.
func (n *Node) removeInvites(ctx context.Context, now time.Time) error {
	var errs []error
	for _, name := range n.table.Records(invites) {
		if i, _, ok := n.readInvite(name); !ok || now.Sub(i.Expires) > inviteKept {
			_, err := n.commit(ctx, &placement.DeleteRecords{Name: name})
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
