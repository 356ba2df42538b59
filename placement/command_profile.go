package placement

// ProfileLevel is the feature level from which the cluster's profile can change.
const ProfileLevel = 3

// ChosenProfile returns OneRegion or MultiRegion: the profile whose leases the leader grants.
func (c ClusterInfo) ChosenProfile() uint8 {
	if c.Profile == LeavingMultiRegion {
		return OneRegion
	}
	return c.Profile
}

// SetProfile changes the cluster's profile. A change from MultiRegion to OneRegion only reaches LeavingMultiRegion. The outcome is
// Stale for a return to MultiRegion from there, so that the leader's wait for the longer leases needs no restart.
type SetProfile struct{ Profile uint8 }

func (*SetProfile) Kind() Kind { return KindSetProfile }

func (*SetProfile) NeedsLevel() uint16 { return ProfileLevel }

func (s *SetProfile) layout(c *codec) { c.u8(&s.Profile, MultiRegion) }

func (s *SetProfile) apply(c *tableState, _ uint64) Result {
	switch {
	case c.level < ProfileLevel:
		return Result{Outcome: Refused}
	case s.Profile == c.cluster.ChosenProfile():
		return Result{Outcome: Done}
	case c.cluster.Profile == LeavingMultiRegion:
		return Result{Outcome: Stale}
	case s.Profile == OneRegion:
		c.cluster.Profile = LeavingMultiRegion
	default:
		c.cluster.Profile = MultiRegion
	}
	c.recordChange(Change{Kind: NodesChanged})
	return Result{Outcome: Done}
}

// FinishProfile changes LeavingMultiRegion to OneRegion. The leader commits it when every longer lease has expired.
type FinishProfile struct{}

func (*FinishProfile) Kind() Kind { return KindFinishProfile }

func (*FinishProfile) NeedsLevel() uint16 { return ProfileLevel }

func (*FinishProfile) layout(*codec) {}

func (*FinishProfile) apply(c *tableState, _ uint64) Result {
	if c.cluster.Profile != LeavingMultiRegion {
		return Result{Outcome: Stale}
	}
	c.cluster.Profile = OneRegion
	c.recordChange(Change{Kind: NodesChanged})
	return Result{Outcome: Done}
}
