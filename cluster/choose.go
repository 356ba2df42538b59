package cluster

import (
	"math/rand/v2"
	"slices"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// Candidates holds live backends of one app, with the loads that they have reported.
type Candidates []placement.Candidate

// Candidates returns all live backends of an app, oldest first.
func (c *Loads) Candidates(app wire.AppID) Candidates {
	list := c.table.Candidates(app, nil)
	for i := range list {
		list[i].ReportedLoad, _, _ = c.Of(list[i].ID)
	}
	return list
}

// Choose returns the backend for a room with the preferences in, or 0 if none is available. The room counts toward that backend's
// load in later choices from c.
func (c Candidates) Choose(in placement.Inputs) wire.BackendID {
	in.Candidates, in.Random = c, rand.Uint64()
	id, err := placement.Choose(in)
	if err != nil {
		return 0
	}
	c[slices.IndexFunc(c, func(b placement.Candidate) bool { return b.ID == id })].Pending++
	return id
}
