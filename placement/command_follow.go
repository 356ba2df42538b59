package placement

// FollowLevel is the feature level from which the table stores AppSettings.FollowPlayers.
const FollowLevel = 2

// SetFollowingApp is a SetApp that also turns on AppSettings.FollowPlayers. A plain SetApp turns the setting off.
type SetFollowingApp struct{ SetApp }

func (*SetFollowingApp) Kind() Kind { return KindSetFollowingApp }

func (*SetFollowingApp) NeedsLevel() uint16 { return FollowLevel }

func (s *SetFollowingApp) apply(c *tableState, index uint64) Result {
	if c.level < FollowLevel {
		return Result{Outcome: Refused}
	}
	set := s.SetApp
	set.Settings.FollowPlayers = true
	return set.apply(c, index)
}

// Command returns the command that stores all of s.Settings.
func (s *SetApp) Command() Command {
	switch {
	case s.Settings.RoomsEndWithBackend || s.Settings.ServeWithoutQuorum:
		return &SetAppOptions{*s}
	case s.Settings.FollowPlayers:
		return &SetFollowingApp{*s}
	}
	return s
}
