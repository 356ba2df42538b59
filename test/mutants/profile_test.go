package mutants

var profileMutants = []mutant{
	{"a shorter profile takes two steps", "placement/command_profile.go", "c.cluster.Profile = LeavingMultiRegion", "c.cluster.Profile = OneRegion", "cluster", "ProfileChange"},
	{"the longer limit applies between the steps", "cluster/profile.go", "return interimExpireAfter", "return TimesOf(placement.OneRegion).ExpireAfter", "cluster", "ProfileChange"},
	{"the second step waits for the longer leases", "cluster/profile.go", "wait = interimExpireAfter", "wait = 0", "cluster", "ProfileChange"},
	{"a node that is behind gets no longer lease", "cluster/profile.go", "return open && ", "return false && open && ", "cluster", "ProfileLimits"},
	{"the level with shorter leases takes two steps", "placement/level.go", "shortensLeases && len(c.leases) > 0", "shortensLeases && false", "cluster", "ConversionWaitsForLongerLeases"},
	{"a conversion keeps the profile in force", "cluster/upgrade.go", "from < placement.ProfileLevel", "false", "cluster", "ConversionKeeps"},
	{"a conversion waits for old nodes to stop", "cluster/upgrade.go", "ok && peer.Level < l.cfg.Level", "ok && false", "cluster", "FromAnOlderLevel"},
	{"a voter counts the heartbeats of a leader", "cluster/consensus/leader_contacts.go", "r.leaders.Record(request.Term, r.cfg.Now())", "_ = request", "cluster/consensus", "SilenceCounts"},
	{"a leader counts its own confirmations", "cluster/consensus/confirm.go", "r.leaders.Record(term, r.cfg.Now())", "", "cluster/consensus", "SilenceCounts"},
	{"a replica that starts has just had contact", "cluster/consensus/run.go", "r.leaders.Record(0, r.cfg.Now())", "", "cluster/consensus", "SilenceCounts"},
	{"the latest contact of a majority counts", "cluster/overlap.go", "for range voters/2 + 1 {", "for range min(voters, 1) {", "cluster", "OverlapNeedsAMajority"},
}
