package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// Limits on the lifetime and number of invites.
const (
	MinInviteTTL = time.Minute
	MaxInviteTTL = 7 * 24 * time.Hour
	// MaxInvites is the maximum number of invites in the table, including used and expired invites.
	MaxInvites = 256

	// inviteRetention is how long an expired invite stays in the table, so that it is rejected as expired rather than
	// unknown.
	inviteRetention    = 24 * time.Hour
	inviteRecordPrefix = "invites"
)

// ErrInviteTTL is returned for an invite lifetime below MinInviteTTL or above MaxInviteTTL.
var ErrInviteTTL = fmt.Errorf("invite lifetime must be 1 minute to %d days", MaxInviteTTL/(24*time.Hour))

// storedInvite is the table record of an invite: its secret, its expiry time, and the ID and key hash of the node that has used it.
type storedInvite struct {
	Secret  string    `json:"secret"`
	Expires time.Time `json:"expires"`
	Node    string    `json:"node,omitempty"` // the node that has used the invite
	Key     []byte    `json:"key,omitempty"`  // public key hash of the node that has used the invite
}

func inviteRecordName(id trust.KeyID) string { return inviteRecordPrefix + "/" + string(id) }

// Invites creates and redeems the invites with which a node joins without the key file. Each invite is an encrypted record in the table.
type Invites struct {
	table    *placement.Table
	proposer *Proposer
	keys     *trust.Keys
	state    *stateStore
	addr     string // of this node's node port
	leaseID  func() wire.LeaseID
	now      func() time.Time
	log      *slog.Logger
}

// Create makes an invite for one new node, stores its secret in the table, and returns it with its expiry time. The invite also names the
// cluster and some nodes' addresses. Create fails if ttl is out of range, this node has not joined, or the table has MaxInvites invites.
func (v *Invites) Create(ctx context.Context, ttl time.Duration) (*trust.Invite, time.Time, error) {
	expires := v.now().Add(ttl).Round(0)
	switch {
	case ttl < MinInviteTTL || ttl > MaxInviteTTL:
		return nil, expires, ErrInviteTTL
	case v.leaseID() == 0:
		return nil, expires, ErrNotMember
	case len(v.table.Records(inviteRecordPrefix)) >= MaxInvites:
		return nil, expires, fmt.Errorf("create invite: %w (maximum %d invites); retry after old invites are removed, one day after they expire", placement.ErrFull, MaxInvites)
	}

	out := &trust.Invite{Cluster: v.keys.Name(), ClusterID: v.state.get().Cluster.ID, Secret: trust.NewSecret(), Addrs: []string{v.addr}}
	for _, l := range v.table.Leases() {
		if !slices.Contains(out.Addrs, l.NodeAddr) && len(out.Addrs) < trust.MaxInviteAddrs {
			out.Addrs = append(out.Addrs, l.NodeAddr)
		}
	}

	data, err := json.Marshal(storedInvite{Secret: out.Secret.Reveal(), Expires: expires})
	if err == nil {
		err = v.proposer.PutRecord(ctx, inviteRecordName(out.Secret.ID()), data)
	}
	if err != nil {
		return nil, expires, fmt.Errorf("create invite: %w", err)
	}
	return out, expires, nil
}

// read decrypts the named invite record and returns it with its version. ok is false if the record is missing or
// unreadable.
func (v *Invites) read(name string) (i storedInvite, version uint64, ok bool) {
	r, ok := v.table.Record(name)
	if !ok {
		return i, 0, false
	}
	data, err := v.keys.Open(name, r.Data)
	if err == nil {
		err = json.Unmarshal(data, &i)
	}
	return i, r.Version, err == nil
}

// secret looks up an invite's secret in the table, even if the invite is used or expired.
func (v *Invites) secret(id trust.KeyID) (trust.Secret, bool) {
	i, _, _ := v.read(inviteRecordName(id))
	s, err := trust.ParseSecret(i.Secret)
	return s, err == nil
}

// redeem marks the peer's invite in the table as used by that peer's key, and returns the cluster's key file. It fails if the invite is
// missing, has expired or was used with another key. The same peer may repeat the call, even after the invite has expired.
func (v *Invites) redeem(ctx context.Context, from nodeport.Peer) ([]byte, error) {
	name := inviteRecordName(from.Secret)
	i, version, ok := v.read(name)
	switch {
	case !ok:
		return nil, nodeport.ErrNoSharedSecret // the invite or secret was removed after the handshake
	case bytes.Equal(i.Key, from.KeyHash[:]):
		// This peer has redeemed the invite already, and is repeating its join. That must work even after the invite has expired.
		return v.keys.File(), nil
	case i.Node != "":
		return nil, invalidInviteError(fmt.Sprintf("node %q has already used it", i.Node))
	case v.now().After(i.Expires):
		return nil, invalidInviteError("it expired at " + i.Expires.UTC().Format(time.RFC3339))
	}

	i.Node, i.Key = from.NodeID, from.KeyHash[:]
	data, err := json.Marshal(i)
	if err == nil {
		err = v.proposer.commitRecord(ctx, &placement.PutRecord{Name: name, Expect: version, Data: v.keys.Seal(name, data)})
	}
	if err != nil {
		return nil, fmt.Errorf("redeem invite: %w", err)
	}

	v.log.Info("a node has redeemed an invite", "peer", from.NodeID)
	return v.keys.File(), nil
}

func invalidInviteError(reason string) error {
	return rpcErrorf(codeBadInvite, "the invite in --join is not valid: %s; 'trunkline invite' prints a new one", reason)
}

func (v *Invites) cancelAll(ctx context.Context) error {
	_, err := v.proposer.commit(ctx, &placement.DeleteRecords{Name: inviteRecordPrefix})
	return wrapf(err, "cancel invites")
}

// removeExpired removes unreadable invites and those that expired more than inviteRetention ago.
func (v *Invites) removeExpired(ctx context.Context, now time.Time) error {
	var errs []error
	for _, name := range v.table.Records(inviteRecordPrefix) {
		if i, _, ok := v.read(name); !ok || now.Sub(i.Expires) > inviteRetention {
			_, err := v.proposer.commit(ctx, &placement.DeleteRecords{Name: name})
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
