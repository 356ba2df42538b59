package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/placement"
)

// MaxRecordSize is the maximum size of a record's data in bytes, before encryption.
const MaxRecordSize = placement.MaxRecord - trust.SealOverhead

// PutRecord stores a named value in the table for all nodes, encrypted with the cluster's secret. It rejects an empty or overlong name and
// oversized data, and returns placement.ErrFull if the table would exceed its limit on the number or total size of records.
func (p *Proposer) PutRecord(ctx context.Context, name string, data []byte) error {
	var err error
	switch {
	case name == "" || len(name) > placement.MaxRecordName:
		err = fmt.Errorf("name has %d bytes, want 1 to %d", len(name), placement.MaxRecordName)
	case len(data) > MaxRecordSize:
		err = fmt.Errorf("data has %d bytes, want at most %d", len(data), MaxRecordSize)
	default:
		err = p.commitRecord(ctx, &placement.PutRecord{Name: name, Data: p.keys.Seal(name, data)})
	}
	if errors.Is(err, placement.ErrFull) {
		err = fmt.Errorf("%w: certificates, invites, share links and webhooks have at most %d records, of %d bytes together",
			err, placement.MaxRecords, placement.MaxRecordBytes)
	}
	return wrapf(err, "store record %s", name)
}

// commitRecord commits a change to records or locks at most once, and returns its outcome as an error. It returns placement.ErrStale at
// once if the node has left the cluster.
func (p *Proposer) commitRecord(ctx context.Context, cmd placement.Command) error {
	if p.left.Load() { // the node has lost its locks and can no longer reach a leader
		return placement.ErrStale
	}
	return outcomeError(p.commitOnce(ctx, cmd))
}

// Record returns the decrypted data of a record in the local table. One that cannot be decrypted is logged once, and counts as missing.
func (p *Proposer) Record(name string) (data []byte, ok bool) {
	r, ok := p.table.Record(name)
	if !ok {
		return nil, false
	}
	data, err := p.keys.Open(name, r.Data)
	if err == nil {
		return data, true
	}
	if _, logged := p.unreadable.LoadOrStore(name, true); !logged {
		p.log.Warn("ignoring an unreadable record; after a restore, repeat it with --old-key-file, and otherwise check 'trunkline key status'",
			"record", name, "sealed_with", trust.SealingKeyID(r.Data), "err", err)
	}
	return nil, false
}

// Records returns the record names in the local table that equal root or start with root + "/". An empty root matches all
// names.
func (p *Proposer) Records(root string) []string { return p.table.Records(root) }

// DeleteRecords removes the record named root and all records with the prefix root + "/".
func (p *Proposer) DeleteRecords(ctx context.Context, root string) error {
	return wrapf(p.commitRecord(ctx, &placement.DeleteRecords{Name: root}), "delete records %s", root)
}

// Lock acquires a cluster-wide lock, which this node then holds until it calls Unlock or its lease ends. If any node, even this one, holds
// the lock already, Lock waits for its release, and fails if ctx ends or the node stops first. If the outcome of its proposal is unknown,
// Lock calls Unlock and fails.
func (p *Proposer) Lock(ctx context.Context, name string) error {
	for {
		// Subscribe before looking at the lock, so that a release in between still ends the wait.
		changed := p.table.Changed()
		err := placement.ErrHeld
		if _, held := p.table.LockHolder(name); !held {
			err = p.commitRecord(ctx, &placement.TakeLock{Name: name, Lease: p.leaseID()})
		}

		switch {
		case errors.Is(err, placement.ErrStale):
			err = ErrLeaseOver
		case errors.Is(err, placement.ErrUnknown):
			// The proposal may have taken the lock, which would then stay held until this node's lease ends.
			err = errors.Join(err, p.Unlock(ctx, name))
		case errors.Is(err, placement.ErrHeld):
			select {
			case <-changed:
				continue
			case <-p.stopped:
				err = placement.ErrStopped
			case <-ctx.Done():
				err = ctx.Err()
			}
		}
		return wrapf(err, "lock %s", name)
	}
}

// Unlock releases a cluster-wide lock, even if ctx has ended. It also returns nil if this node no longer holds the lock.
func (p *Proposer) Unlock(ctx context.Context, name string) error {
	err := p.commitRecord(context.WithoutCancel(ctx), &placement.DropLock{Name: name, Lease: p.leaseID()})
	if errors.Is(err, placement.ErrStale) {
		return nil
	}
	return wrapf(err, "unlock %s", name)
}

// reencryptRecords encrypts each record that is sealed with secret id again with the primary secret, so that id can be dropped. It skips
// records that are corrupt, or that another writer has replaced meanwhile.
func (p *Proposer) reencryptRecords(ctx context.Context, id trust.KeyID) error {
	for _, name := range p.table.Records("") {
		r, ok := p.table.Record(name)
		if !ok || trust.SealingKeyID(r.Data) != id {
			continue
		}
		data, err := p.keys.Open(name, r.Data)
		if err != nil {
			continue // readers treat a corrupt record as missing
		}
		err = p.commitRecord(ctx, &placement.PutRecord{Name: name, Expect: r.Version, Data: p.keys.Seal(name, data)})
		if err != nil && !errors.Is(err, placement.ErrStale) { // ErrStale means that another writer has replaced the record
			return fmt.Errorf("re-encrypt record %s: %w", name, err)
		}
	}
	return nil
}
