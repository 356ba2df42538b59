package placement

// ProfileLevel is the feature level from which the cluster's profile can change.
const ProfileLevel = 3

// ShortLeasesLevel is the feature level from which all voters elect a leader quickly, so that MultiRegion has shorter leases.
const ShortLeasesLevel = 6

// ChosenProfile returns the profile whose leases the leader grants, OneRegion or MultiRegion. During a change of the profile, that is the
// profile at which the change will end.
func (c ClusterInfo) ChosenProfile() uint8 {
	switch c.Profile {
	case LeavingMultiRegion:
		return OneRegion
	case ShorteningLeases:
		return MultiRegion
	}
	return c.Profile
}

// HasLongerLeases reports whether nodes may still hold longer leases than the leader grants.
func (c ClusterInfo) HasLongerLeases() bool { return c.Profile != c.ChosenProfile() }

// profileLevel returns the feature level that introduced c.Profile if that is an interim state, and otherwise 0.
func (c ClusterInfo) profileLevel() uint16 {
	switch c.Profile {
	case LeavingMultiRegion:
		return ProfileLevel
	case ShorteningLeases:
		return ShortLeasesLevel
	}
	return 0
}

// SetProfile is the command that changes the cluster's profile. A change from MultiRegion to OneRegion first sets the interim state
// LeavingMultiRegion, which FinishProfile ends. The outcome is Stale for a change while nodes may hold longer leases, so that the leader
// never has to restart its wait for those leases to expire.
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
	case c.cluster.HasLongerLeases():
		return Result{Outcome: Stale}
	case s.Profile == OneRegion:
		c.cluster.Profile = LeavingMultiRegion
	default:
		c.cluster.Profile = MultiRegion
	}
	c.recordChange(Change{Kind: NodesChanged})
	return Result{Outcome: Done}
}

// FinishProfile is the command that changes the cluster's profile from LeavingMultiRegion to OneRegion, and ShorteningLeases to
// MultiRegion. The leader commits it when every longer lease has expired. The outcome is Stale for any other profile.
type FinishProfile struct{}

func (*FinishProfile) Kind() Kind { return KindFinishProfile }

func (*FinishProfile) NeedsLevel() uint16 { return ProfileLevel }

func (*FinishProfile) layout(*codec) {}

func (*FinishProfile) apply(c *tableState, _ uint64) Result {
	if !c.cluster.HasLongerLeases() {
		return Result{Outcome: Stale}
	}
	c.cluster.Profile = c.cluster.ChosenProfile()
	c.recordChange(Change{Kind: NodesChanged})
	return Result{Outcome: Done}
}
