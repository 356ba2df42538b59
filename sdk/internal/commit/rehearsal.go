package commit

import "github.com/trunkline-edge/trunkline/sdk/store"

// Rehearse takes the place of Open for a copy of a room, which must never commit. Saved then returns content.
func (c *Committer) Rehearse(content []byte) { c.restore(store.State{Content: content}) }
