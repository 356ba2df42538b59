package tunnel

// CountStale counts an unreliable message that a Carrier has dropped, because it was congested.
func (c *Counters) CountStale() { c.total().DroppedUnreliable.Add(1) }
