package logins

import "time"

// warnAtShare is the share of its limit from which a store warns. The alert TrunklineLoginStoreFilling uses the same value.
const warnAtShare = 0.8

// fill describes how full a storage is.
type fill struct {
	share   float64 // of the limit
	evicted uint64  // identities that were removed to make room
}

// warnIfFull logs at most once an hour, and again at the first eviction.
func (s *Store) warnIfFull() {
	f := s.storage.fill()
	if f.share < warnAtShare && f.evicted == 0 {
		return
	}
	s.mu.Lock()
	now, last := s.cfg.Clock(), s.warnedOf
	due := now.Sub(s.warnedAt) >= time.Hour || last.evicted == 0 && f.evicted > 0
	if due {
		s.warnedAt, s.warnedOf = now, f
	}
	s.mu.Unlock()
	switch {
	case due && f.evicted > last.evicted:
		s.cfg.Log.Error("the login store is full and drops its oldest logins; lower --nickname-retention or --login-retention", "dropped", f.evicted)
	case due && f.share >= warnAtShare:
		s.cfg.Log.Warn("the login store is nearly full and will drop its oldest logins; lower --nickname-retention or --login-retention", "percent", int(100*f.share))
	}
}
