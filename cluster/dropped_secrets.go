package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/placement"
)

// droppedSecretPrefix starts the name of a record that marks a secret as dropped. These records are not encrypted, because their readers
// lack the current secret.
const droppedSecretPrefix = "dropped-secrets/"

// CheckSecret returns an error if the cluster has dropped this node's primary secret, as it does if the node is down during a rotation.
// The node's pinned key still admits it, but its gossip is rejected, and it may be unable to decrypt the certificates.
func (n *Node) CheckSecret() error {
	if id := n.keys.Primary().ID(); n.isDropped(id) {
		return fmt.Errorf("the cluster has dropped this node's secret %s; copy the key file from another node, and restart this one", id)
	}
	return nil
}

func (p *Proposer) isDropped(id trust.KeyID) bool {
	_, found := p.table.Record(droppedSecretPrefix + string(id))
	return found
}

func (p *Proposer) markDropped(ctx context.Context, id trust.KeyID) error {
	err := p.commitRecord(ctx, &placement.PutRecord{Name: droppedSecretPrefix + string(id), Data: []byte{1}})
	if errors.Is(err, placement.ErrFull) { // a full table must not keep a stolen secret valid
		return nil
	}
	return err
}

func (p *Proposer) unmarkDropped(ctx context.Context, id trust.KeyID) error {
	if !p.isDropped(id) {
		return nil
	}
	return p.DeleteRecords(ctx, droppedSecretPrefix+string(id))
}
