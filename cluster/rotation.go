package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/peers"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

const keysTimeout = 10 * time.Second

// KeyState describes how far a secret has been rolled out: it lists the nodes with a lease that encrypt with the secret, have it, lack it,
// or did not respond.
type KeyState struct {
	ID      trust.KeyID `json:"id"`
	Primary []string    `json:"primary"` // nodes that encrypt with the secret
	Has     []string    `json:"has"`     // nodes that have the secret
	Missing []string    `json:"missing"` // nodes that lack the secret
	Silent  []string    `json:"silent"`  // nodes that did not respond
}

// keysRequest asks a node to perform one step of a secret rotation: to add a secret, make one primary, or drop one. An empty request only
// lists the node's secrets.
type keysRequest struct {
	Add  string      `json:"add,omitempty"` // secret to add, in base64url
	Use  trust.KeyID `json:"use,omitempty"`
	Drop trust.KeyID `json:"drop,omitempty"`
}

// Rotation replaces the cluster's secret on all nodes in three steps: Add, Use and Drop.
type Rotation struct {
	keys     *trust.Keys
	table    *placement.Table
	nodes    *peers.Set
	proposer *Proposer
	invites  *Invites
	leaseID  func() wire.LeaseID

	pending atomic.Pointer[trust.KeyID] // set while an Add is incomplete
}

func (r *Rotation) handle(_ context.Context, _ nodeport.Peer, req keysRequest) (_ []trust.KeyInfo, err error) {
	switch {
	case req.Add != "":
		var secret trust.Secret
		if secret, err = trust.ParseSecret(req.Add); err == nil {
			_, err = r.keys.Add(secret)
		}
	case req.Use != "":
		err = r.keys.Use(req.Use)
	case req.Drop != "":
		err = r.keys.Drop(req.Drop)
	}
	return r.keys.List(), err
}

// broadcast sends req concurrently to all nodes with a lease, and waits for up to keysTimeout. It returns their secret IDs, keyed by node
// ID, along with the errors of the calls that failed. A peer whose call failed maps to nil. It fails at once if this node has not joined.
func (r *Rotation) broadcast(ctx context.Context, req keysRequest) (map[string][]trust.KeyInfo, error) {
	if r.leaseID() == 0 {
		return nil, ErrNotMember
	}

	ctx, cancel := context.WithTimeout(ctx, keysTimeout)
	defer cancel()
	leases := r.table.Leases()
	lists := make([][]trust.KeyInfo, len(leases))
	errs := make([]error, len(leases))
	var calls sync.WaitGroup
	for i, lease := range leases {
		calls.Go(func() { lists[i], errs[i] = peers.Call(ctx, r.nodes, lease.ID, methodKeys, req) })
	}
	calls.Wait()

	byNode := map[string][]trust.KeyInfo{}
	for i, lease := range leases {
		byNode[lease.Node] = lists[i]
	}
	return byNode, errors.Join(errs...)
}

// Status asks all nodes for their secrets. For every secret that any node has, ordered by ID, it returns which nodes use, have or lack it,
// and which did not respond. It fails only if no node has listed its secrets.
func (r *Rotation) Status(ctx context.Context) (states []KeyState, _ error) {
	byNode, err := r.broadcast(ctx, keysRequest{})
	ids := map[trust.KeyID]bool{}
	for _, list := range byNode {
		for _, key := range list {
			ids[key.ID] = true
		}
	}
	if len(ids) == 0 {
		return nil, err
	}

	for _, id := range slices.Sorted(maps.Keys(ids)) {
		st := KeyState{ID: id}
		for _, node := range slices.Sorted(maps.Keys(byNode)) {
			switch list := byNode[node]; {
			case list == nil:
				st.Silent = append(st.Silent, node)
			case slices.Contains(list, trust.KeyInfo{ID: id, Primary: true}):
				st.Primary = append(st.Primary, node)
				st.Has = append(st.Has, node)
			case slices.Contains(list, trust.KeyInfo{ID: id}):
				st.Has = append(st.Has, node)
			default:
				st.Missing = append(st.Missing, node)
			}
		}
		states = append(states, st)
	}
	return states, nil
}

// Add adds a secret on all nodes and returns its ID. If secret is nil, Add generates one. After a failure, a retry
// with a nil secret resumes adding the same secret.
func (r *Rotation) Add(ctx context.Context, secret *trust.Secret) (trust.KeyID, error) {
	if pending := r.pending.Load(); pending != nil && secret == nil {
		if s, ok := r.keys.Secret(*pending); ok {
			secret = &s
		}
	}
	secret = cmp.Or(secret, new(trust.NewSecret()))
	id := secret.ID()
	r.pending.Store(&id)
	if _, err := r.broadcast(ctx, keysRequest{Add: secret.Reveal()}); err != nil {
		return id, fmt.Errorf("add secret %s: %w", id, err)
	}
	r.pending.Store(nil)
	return id, nil
}

// Use makes the secret with the given ID the primary secret on all nodes. It returns ErrRotationIncomplete if any node
// lacks the secret or is unreachable.
func (r *Rotation) Use(ctx context.Context, id trust.KeyID) error {
	err := r.checkStep(ctx, id, func(k KeyState) []string { return k.Missing }, "do not have it")
	if err == nil {
		err = r.proposer.unmarkDropped(ctx, id)
	}
	if err == nil {
		_, err = r.broadcast(ctx, keysRequest{Use: id})
	}
	return wrapf(err, "use secret %s", id)
}

// Drop removes a secret from all nodes. It returns ErrRotationIncomplete if any node is unreachable or still encrypts
// with that secret.
//
// Drop first cancels all invites, because a holder of the old secret may have read them. It also re-encrypts the table's
// records with the primary secret, and marks the old one as dropped for the nodes that are down.
func (r *Rotation) Drop(ctx context.Context, id trust.KeyID) error {
	err := r.checkStep(ctx, id, func(k KeyState) []string { return k.Primary }, "still encrypt with it")
	if err == nil {
		err = r.invites.cancelAll(ctx)
	}
	if err == nil {
		err = r.proposer.reencryptRecords(ctx, id)
	}
	if err == nil {
		err = r.proposer.markDropped(ctx, id)
	}
	if err == nil {
		_, err = r.broadcast(ctx, keysRequest{Drop: id})
	}
	return wrapf(err, "drop secret %s", id)
}

// checkStep asks all nodes for their secrets, and returns ErrRotationIncomplete if any node is unreachable or not ready for the next
// rotation step, or trust.ErrNoKey if none has secret id. The blocking function lists the nodes that are not ready, and reason says why,
// as in "do not have it".
func (r *Rotation) checkStep(ctx context.Context, id trust.KeyID, blocking func(KeyState) []string, reason string) error {
	states, err := r.Status(ctx)
	i := slices.IndexFunc(states, func(k KeyState) bool { return k.ID == id })
	if i < 0 {
		return cmp.Or(err, trust.ErrNoKey)
	}
	if nodes := slices.Concat(blocking(states[i]), states[i].Silent); len(nodes) > 0 {
		return fmt.Errorf("%w: nodes %s %s or did not respond", ErrRotationIncomplete, strings.Join(nodes, ", "), reason)
	}
	return nil
}
