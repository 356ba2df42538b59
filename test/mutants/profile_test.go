package mutants

var profileMutants = []mutant{
	{"a shorter profile takes two steps", "placement/command_profile.go", "c.cluster.Profile = LeavingMultiRegion", "c.cluster.Profile = OneRegion", "cluster", "ProfileChange"},
	{"the longer limit applies between the steps", "cluster/profile.go", "return TimesOf(placement.MultiRegion).ExpireAfter", "return TimesOf(placement.OneRegion).ExpireAfter", "cluster", "ProfileChange"},
	{"the second step waits for the longer leases", "cluster/profile.go", "wait = TimesOf(placement.MultiRegion).ExpireAfter", "wait = 0", "cluster", "ProfileChange"},
	{"a node that is behind gets no longer lease", "cluster/profile.go", "return open && ", "return false && open && ", "cluster", "ProfileLimits"},
}
