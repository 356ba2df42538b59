package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// registerTimeout limits how long a native backend's registration waits for a leader. After 3 s the SDK may give up and
// register at another node, and the abandoned registration must not overwrite the new one.
const registerTimeout = 2500 * time.Millisecond

// Register commits a backend's attachment to this node. It returns the backend's ID and generation, and whether the backend was already in
// the table, in which case it keeps its rooms. A native backend waits at most registerTimeout for a leader, and also reclaims each room in
// r.Holds that has not been reassigned.
//
// Register returns a *placement.HeldError if a backend with the same name is already attached. Set r.Replace to replace that
// backend's registration. Register returns placement.ErrStale if a later attempt is registered. It can also return
// placement.ErrNoApp or placement.ErrFull.
func (p *Proposer) Register(ctx context.Context, r placement.RegisterRequest) (placement.Attached, error) {
	res, err := p.register(ctx, &r)
	if err = outcomeError(res, err); err == nil && r.Native {
		err = p.claimRooms(ctx, &r, res.Backend)
	}
	if err != nil {
		return placement.Attached{}, fmt.Errorf("register %q: %w", r.BackendName, err)
	}
	return placement.Attached{Backend: res.Backend, Gen: res.Gen, Reattached: res.Known}, nil
}

func (p *Proposer) register(ctx context.Context, r *placement.RegisterRequest) (placement.Result, error) {
	if err := checkRegistration(r); err != nil {
		return placement.Result{}, err
	}

	if r.Native {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, registerTimeout)
		defer cancel()
	}
	if err := p.fillKey(ctx, r.App, r.Secret); err != nil {
		return placement.Result{}, err
	}

	cmd := placement.Register{
		App: r.App, Key: r.Key, BackendName: r.BackendName, Native: r.Native, Incarnation: r.Incarnation, Region: r.Region,
		Capacity: r.Capacity, Login: r.Login, Node: p.leaseID(), Replace: r.Replace, ReplaceGen: r.ReplaceGen,
	}
	attempt := placement.RegisterAttempt{RegisterVersioned: placement.RegisterVersioned{Register: cmd, Version: r.Version}, Attempt: r.Attempt}

	// Use the smallest variant of the Register command that holds the request.
	stored := placement.RegisterStored{RegisterAttempt: attempt, Store: r.Store}
	switch {
	case r.Store != 0 && r.IsUnchecked && p.table.Level() >= placement.StoreMarksLevel:
		return p.commitOnce(ctx, &placement.RegisterUnchecked{RegisterStored: stored})
	case r.Store != 0:
		return p.commitOnce(ctx, &stored)
	case r.Attempt != 0:
		return p.commitOnce(ctx, &attempt)
	case r.Version != "":
		return p.commitOnce(ctx, &attempt.RegisterVersioned)
	}
	return p.commitOnce(ctx, &cmd)
}

func checkRegistration(r *placement.RegisterRequest) error {
	switch {
	case r.BackendName == "" || len(r.BackendName) > placement.MaxBackendName:
		return fmt.Errorf("backend name must be 1 to %d bytes, got %d", placement.MaxBackendName, len(r.BackendName))
	case len(r.Region) > placement.MaxRegion:
		return fmt.Errorf("region must be at most %d bytes, got %d", placement.MaxRegion, len(r.Region))
	case len(r.Version) > wire.MaxVersionText:
		return fmt.Errorf("version must be at most %d bytes, got %d", wire.MaxVersionText, len(r.Version))
	case r.Native && r.Incarnation == [16]byte{}:
		return errors.New("native backend must have a nonzero incarnation")
	case !r.Native && r.Incarnation != [16]byte{}:
		return errors.New("a Hathora backend must not have an incarnation")
	}
	return checkLogin(r.Login)
}

func checkLogin(login json.RawMessage) error {
	if len(login) > placement.MaxLogin {
		return fmt.Errorf("login configuration must be at most %d bytes, got %d", placement.MaxLogin, len(login))
	}
	if login = bytes.TrimSpace(login); len(login) > 0 && (login[0] != '{' || !json.Valid(login)) {
		return errors.New("login configuration must be a JSON object")
	}
	return nil
}

// claimRooms proposes to give the registering backend those rooms in r.Holds that are still free at the epoch that it holds, or whose rows
// were lost in a recovery of the cluster. It leaves all other rooms alone.
func (p *Proposer) claimRooms(ctx context.Context, r *placement.RegisterRequest, id wire.BackendID) error {
	var claims []placement.Command
	generation := p.table.Generation()
	for _, h := range r.Holds {
		row, known := p.table.Lookup(r.App, h.Room)
		isStillFree := known && row.Free && row.Epoch == h.Epoch
		isLostInRecovery := !known && h.Epoch.Generation() < generation
		if isStillFree || isLostInRecovery {
			claims = append(claims, &placement.Claim{App: r.App, Room: h.Room, Held: h.Epoch, Backend: id})
		}
	}

	for chunk := range slices.Chunk(claims, bulkSize) {
		if _, err := p.submit(ctx, newProposal(chunk...)); err != nil {
			return fmt.Errorf("claim rooms: %w", err)
		}
	}
	return nil
}

// MarkGone marks a backend as gone, which frees its rooms for reassignment. It is idempotent. It returns placement.ErrStale
// if the backend has reattached and gen is out of date.
func (p *Proposer) MarkGone(ctx context.Context, id wire.BackendID, gen wire.Gen) error {
	return p.commitEnd(ctx, id, &placement.MarkGone{Backend: id, Gen: gen})
}

// EndBackend is like MarkGone, and also records the reason in the Raft log.
func (p *Proposer) EndBackend(ctx context.Context, id wire.BackendID, gen wire.Gen, reason placement.EndReason) error {
	return p.commitEnd(ctx, id, &placement.EndBackend{MarkGone: placement.MarkGone{Backend: id, Gen: gen}, Reason: reason})
}

func (p *Proposer) commitEnd(ctx context.Context, id wire.BackendID, cmd placement.Command) error {
	r, err := p.commit(ctx, cmd)
	if r.Outcome == placement.NoBackend {
		return nil
	}
	return wrapf(outcomeError(r, err), "remove backend %d", id)
}

// SetDraining stops or resumes placing new rooms on a backend. It returns placement.ErrStale if the backend is gone.
func (p *Proposer) SetDraining(ctx context.Context, id wire.BackendID, draining bool) error {
	// Use commitOnce, because a retry could undo the opposite change.
	return wrapf(outcomeError(p.commitOnce(ctx, &placement.Drain{Backend: id, Draining: draining})), "drain backend %d", id)
}

// AdoptStore proposes that the table record the store ID of the given backend as the ID of the app's store. It returns placement.ErrStale
// if the backend is gone.
func (p *Proposer) AdoptStore(ctx context.Context, app wire.AppID, id wire.BackendID) error {
	return wrapf(outcomeError(p.commitOnce(ctx, &placement.AdoptStore{App: app, Backend: id})), "adopt the store of backend %d", id)
}

// ReportStore commits what a backend has found in its store. It returns placement.ErrStale if the backend is gone.
func (p *Proposer) ReportStore(ctx context.Context, report *placement.ReportStore) error {
	return wrapf(outcomeError(p.commitOnce(ctx, report)), "record the state of the store of backend %d", report.Backend)
}
