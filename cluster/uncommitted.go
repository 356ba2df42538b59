package cluster

import (
	"sync"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// uncommitted counts, for each backend, the new rooms and the drains in the batches that still await a quorum. The leader's table does not
// show those batches yet, so the leader adds these counts when it places more rooms. It need not count the batches' other effects, because
// the table checks for them when it applies a later command.
type uncommitted struct {
	mu      sync.Mutex
	changes map[wire.BackendID]backendChange
}

type backendChange struct{ rooms, drains int }

// add counts the rooms that a batch of proposals assigns to each backend, and the drains that it starts. The returned function subtracts
// them again, and must be called when the batch is applied or has failed.
func (u *uncommitted) add(proposals []*proposal, decisions []response) (remove func()) {
	changes := map[wire.BackendID]backendChange{}
	for i, p := range proposals {
		if decisions[i].Status != 0 { // the proposal has its response already, and writes nothing
			continue
		}
		if id := decisions[i].Backend; id != 0 {
			changes[id] = changes[id].plus(backendChange{rooms: 1}, 1)
		}
		for _, cmd := range p.decoded {
			for _, id := range drainedBy(cmd) {
				changes[id] = changes[id].plus(backendChange{drains: 1}, 1)
			}
		}
	}

	u.merge(changes, 1)
	return func() { u.merge(changes, -1) }
}

func drainedBy(cmd placement.Command) (ids []wire.BackendID) {
	switch cmd := cmd.(type) {
	case *placement.Drain:
		if cmd.Draining {
			ids = append(ids, cmd.Backend)
		}
	case *placement.SetRoles:
		for _, r := range cmd.Roles {
			if r.Role != placement.RoleOpen {
				ids = append(ids, r.Backend)
			}
		}
	}
	return ids
}

func (c backendChange) plus(other backendChange, sign int) backendChange {
	return backendChange{c.rooms + sign*other.rooms, c.drains + sign*other.drains}
}

func (u *uncommitted) merge(changes map[wire.BackendID]backendChange, sign int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.changes == nil {
		u.changes = map[wire.BackendID]backendChange{}
	}
	for id, change := range changes {
		u.changes[id] = u.changes[id].plus(change, sign)
		if u.changes[id] == (backendChange{}) {
			delete(u.changes, id)
		}
	}
}

// candidates returns the live backends of an app as they will be once all batches are committed: their uncommitted rooms count as pending,
// and an uncommitted drain marks them as draining.
func (u *uncommitted) candidates(loads *Loads, app wire.AppID) Candidates {
	u.mu.Lock() // held while the table is read, so that a batch that ends meanwhile shows in the table or in u.changes
	defer u.mu.Unlock()
	list := loads.Candidates(app)
	for i := range list {
		change := u.changes[list[i].ID]
		list[i].Pending += change.rooms
		list[i].Draining = list[i].Draining || change.drains > 0
	}
	return list
}
