package commit

import "github.com/trunkline-edge/trunkline/sdk/store"

// Rehearse replaces Open for a rollout's copy of a room, which must never commit. It makes no call to the store, and Saved returns content.
func (c *Committer) Rehearse(content []byte) { c.restore(store.State{Content: content}) }
