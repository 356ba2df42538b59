package mutants

var copyMutants = []mutant{
	{"a copy's freeze must be the newest record", "sdk/store/snapshot.go", "err != nil || newest == last+1", "err != nil || newest > last", "cmd/trunkline/storecopy", "CommitsAtEveryMoment"},
	{"a copy also freezes the rooms that are stored meanwhile", "cmd/trunkline/storecopy/handover.go", "len(left) == 0", "len(left) == 0 || frozen != nil", "cmd/trunkline/storecopy", "NewRoomsAtEveryMoment"},
	{"a copy closes a store with new text each time", "cmd/trunkline/storecopy/place.go", "rand.Text()[:8]", "rand.Text()[:0]", "cmd/trunkline/storecopy", "NewRoomsAtEveryMoment"},
	{"a copy moves a store to only one target", "cmd/trunkline/storecopy/handover.go", "source.movedWith() != ticket", "false", "cmd/trunkline/storecopy", "OneOfTwoMoves"},
	{"a copy replaces no later commit", "cmd/trunkline/storecopy/mirror.go", "snapshot.Number)) > 0", "snapshot.Number)) > 1", "cmd/trunkline/storecopy", "TestRefusals"},
	{"a copy is no source until it is complete", "cmd/trunkline/storecopy/storecopy.go", "case !source.has(completeFile):", "case false:", "cmd/trunkline/storecopy", "FaultsLeave"},
}
