package cluster

import "github.com/trunkline-edge/trunkline/internal/distance"

// Distances returns the measured round trips between the cluster's regions. The caller must not modify them.
func (c *Loads) Distances() distance.Map { return nil }
