package placement

// EndingLevel is the feature level from which the table stores AppSettings.RoomsEndWithBackend.
const EndingLevel = 3

// SetEndingApp is a SetApp that also turns on AppSettings.RoomsEndWithBackend, and stores AppSettings.FollowPlayers.
type SetEndingApp struct{ SetApp }

func (*SetEndingApp) Kind() Kind { return KindSetEndingApp }

func (*SetEndingApp) NeedsLevel() uint16 { return EndingLevel }

func (s *SetEndingApp) append(dst []byte) []byte {
	return appendBool(s.SetApp.append(dst), s.Settings.FollowPlayers)
}

func (s *SetEndingApp) decode(r *reader) {
	s.SetApp.decode(r)
	s.Settings.FollowPlayers = r.bool()
}

func (s *SetEndingApp) apply(c *tableState, index uint64) Result {
	if c.level < EndingLevel {
		return Result{Outcome: Refused}
	}
	set := s.SetApp
	set.Settings.RoomsEndWithBackend = true
	return set.apply(c, index)
}
